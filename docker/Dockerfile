# An image with the Concord server and command-line client:
#
#   docker build -f docker/Dockerfile --build-arg COMMIT=$(git rev-parse --short HEAD) -t concord .
#   docker run --rm --network host concord dev --data /var/lib/concord
#
# The second command runs a local three-member cluster for experiments. docker/compose.yaml runs three containers.

FROM swift:6.3-bookworm AS build

RUN apt-get update -q \
    && apt-get install -y -q --no-install-recommends libssl-dev libnghttp2-dev libmimalloc-dev ca-certificates \
        zlib1g-dev tzdata \
    && rm -rf /var/lib/apt/lists/* \
    # Put the libraries' archives in a directory that the linker searches first, so that they are linked statically.
    && mkdir /static \
    && ln -s /usr/lib/*-linux-gnu/libcrypto.a /usr/lib/*-linux-gnu/libssl.a \
        /usr/lib/*-linux-gnu/libnghttp2.a /usr/lib/*-linux-gnu/libz.a /static/ \
    # Debian has no archive of mimalloc.
    && cp -L /usr/lib/*-linux-gnu/libmimalloc.so.2 /

WORKDIR /source
COPY Package.swift ./
# Package.swift also declares tests, checkers and examples, which the programs do not need. Stubbing them with empty
# files means that editing them does not invalidate the build cache.
RUN set -eu; \
    for name in $(grep -oE '"[A-Za-z]+Tests"' Package.swift | tr -d '"' | sort -u); do \
        mkdir -p "Tests/$name"; : >"Tests/$name/none.swift"; \
    done; \
    for name in $(tr -d ' \n' <Package.swift | grep -oP 'checker\("Concord\K\w+'); do \
        mkdir -p "Jepsen-style/$name"; : >"Jepsen-style/$name/none.swift"; \
    done; \
    for name in $(grep -oP 'example\("\K[\w-]+' Package.swift); do \
        mkdir -p "docs/examples/$name"; : >"docs/examples/$name/main.swift"; \
    done; \
    mkdir Jepsen-style/concord-jepsen; : >Jepsen-style/concord-jepsen/main.swift

COPY Sources Sources
COPY docs/openapi.yaml docs/
COPY docs/guides/runbooks docs/guides/runbooks
COPY docs/reference/operations.md docs/reference/security.md docs/reference/
# Leave out the URLSessionTransport trait: it depends on libcurl, which cannot be linked statically.
RUN set -eu; \
    options='-c release --traits SocketTransport --static-swift-stdlib -Xlinker -L/static'; \
    swift build $options --product concordd; \
    swift build $options --product concord; \
    mkdir /programs; \
    built=$(swift build $options --show-bin-path); \
    strip -o /programs/concordd "$built/concordd"; \
    strip -o /programs/concord "$built/concord"

COPY LICENSE /licences/copyright
RUN for name in libssl-dev libnghttp2-dev libmimalloc-dev zlib1g-dev; do \
        cp "/usr/share/doc/$name/copyright" "/licences/copyright.$name" || exit; \
    done

ARG COMMIT=
COPY docker/stamp ./
RUN bash stamp /programs/concordd "$COMMIT"


# docker/release uses this stage too, with its own files in place of those from the first.
FROM debian:bookworm-slim

# UID 7400 is part of the image's interface: mounted files, such as the secret, should be owned by it.
RUN groupadd --gid 7400 concord \
    && useradd --uid 7400 --gid concord --home-dir /var/lib/concord --no-create-home \
        --shell /usr/sbin/nologin concord \
    && install -d -o concord -g concord -m 0700 /var/lib/concord

COPY --from=build /programs/ /usr/local/bin/
COPY --from=build /lib*.so.* /usr/lib/
# The base image has no authorities. OpenSSL reads this file unless --ca-file or --tls-ca is given.
COPY --from=build /etc/ssl/certs/ca-certificates.crt /usr/lib/ssl/cert.pem
# Members work out the times of scheduled jobs from these files.
COPY --from=build /usr/share/zoneinfo /usr/share/zoneinfo
COPY --from=build /licences/ /usr/share/doc/concord/
COPY --chmod=0755 docker/health /usr/local/bin/concord-health
COPY --chmod=0755 docker/backup /usr/local/bin/concord-backup

# Check that both programs run with only the base image's libraries.
RUN concordd --version && concord --version

USER 7400:7400
WORKDIR /var/lib/concord
ENV CONCORD_DATA=/var/lib/concord
VOLUME /var/lib/concord
# The client port and the peer port.
EXPOSE 7400 7401

# Check liveness rather than readiness (concord-health /readyz): some orchestrators kill unhealthy containers, and a
# member that is waiting for a quorum or catching up must keep running. A member loads its whole state before it
# responds, so failures are ignored for five minutes or until the first success.
HEALTHCHECK --interval=10s --timeout=3s --start-period=300s --retries=3 CMD ["concord-health", "/livez"]

# On SIGTERM, a member transfers leadership, finishes in-flight requests and exits within five seconds.
STOPSIGNAL SIGTERM
ENTRYPOINT ["concordd"]
CMD ["serve"]
