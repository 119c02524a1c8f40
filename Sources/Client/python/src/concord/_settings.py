"""Endpoints, the access token, TLS and inherited locks, from arguments and the environment."""

import contextlib
import os
import re
import ssl
from collections.abc import Iterable
from dataclasses import dataclass
from urllib.parse import unquote

from . import _limits as limits
from ._runtime import now
from ._values import Fence, authority, checked_path

File = str | os.PathLike[str]

_LOCAL_CLUSTER = "http://127.0.0.1:7400,http://127.0.0.1:7410,http://127.0.0.1:7420"
_ENDPOINT = re.compile(
    r"(?:(?P<scheme>https?)://)?(?:\[(?P<v6>[0-9a-f.]*:[0-9a-f:.]*)\]|(?P<host>[\w-]{1,63}(?:\.[\w-]{1,63})*\.?))"
    r"(?::(?P<port>\d{1,5}))?(?P<prefix>(?:/[\w.~:@-]+)*)/?",
    re.ASCII | re.IGNORECASE,
)
_TOKEN = re.compile(r"concord_[A-Za-z0-9][\w.:@-]*_[0-9a-fA-F]{64}|e[wy][\w-]{10,}\.[\w-]+\.[\w-]*", re.ASCII)


def _variable(name: str) -> str | None:
    return os.environ.get(f"CONCORD_{name}") or None


@dataclass(frozen=True)
class Endpoint:
    is_secure: bool
    host: str
    port: int
    prefix: str

    def __str__(self) -> str:
        return f"{'https' if self.is_secure else 'http'}://{authority(self.host, self.port)}{self.prefix}"


def parse_endpoint(text: str, uses_tls: bool) -> Endpoint:
    """HOST:PORT means https if there are TLS files, so that a token is not sent in the clear by mistake."""
    if found := _ENDPOINT.fullmatch(text):
        scheme, parts = (found["scheme"] or "").lower(), found["prefix"].split("/")[1:]
        port = int(found["port"] or {"http": 80, "https": 443, "": 0}[scheme])
        # Below a path of the API itself, every request would name a key.
        is_prefix = bool(scheme) and parts[:1] != ["v1"] and not {".", ".."} & set(parts)
        if 0 < port < 65536 and (is_prefix or not parts):
            is_secure = scheme == "https" if scheme else uses_tls
            return Endpoint(is_secure, (found["v6"] or found["host"]).lower(), port, found["prefix"])
    shown = _TOKEN.sub("…", re.sub(r"[^/]*@", "…@", text))
    raise ValueError(f"{shown!r} is not an endpoint; use http://HOST:PORT, https://HOST:PORT or HOST:PORT")


class AccessToken:
    def __init__(self, token: str | None, file: File | None) -> None:
        if token is not None and file is not None:
            raise ValueError("give either token or token_file")
        if token is None and file is None:
            file, token = _variable("TOKEN_FILE"), _variable("TOKEN")
        self._file: str | None = None
        self._read_at = now()
        self._text = None if token is None or file else self._parse(token, "the access token")
        if file is not None:
            if _TOKEN.search(os.fspath(file)):
                raise ValueError("a token was given in place of the path of a token file")
            self._file = os.path.abspath(file)
            self._text = self._read(self._file)

    def __reduce__(self) -> tuple[object, ...]:
        """A pickle has the secret only if no file has it."""
        return AccessToken, (None, self._file) if self._file and os.path.isfile(self._file) else (self._text, None)

    def current(self, *, rereads: bool = False) -> str | None:
        if self._file and (rereads or now() >= self._read_at + limits.TOKEN_REREAD):
            self._read_at = now()
            # Opening a pipe again could block for ever. A file that is being replaced may be missing or empty.
            with contextlib.suppress(OSError, ValueError):
                if os.path.isfile(self._file):
                    self._text = self._read(self._file)
        return self._text

    def _read(self, path: str) -> str:
        with open(path, encoding="utf-8-sig", errors="replace") as file:
            return self._parse(file.read(limits.TOKEN_FILE_BYTES_MAX + 1), f"the token file {path!r}")

    @staticmethod
    def _parse(data: str, source: str) -> str:
        text = data.strip()
        if len(data) > limits.TOKEN_FILE_BYTES_MAX or not _TOKEN.fullmatch(text):
            raise ValueError(
                f"{source} must hold one token and nothing else, in UTF-8: concord_, an id, _ and 64 hex digits,"
                " or a JSON Web Token"
            )
        return text


class TLS:
    def __init__(self, ca_file: File | None, cert_file: File | None, key_file: File | None) -> None:
        given = (
            ca_file or _variable("CA_FILE"),
            cert_file or _variable("CERT_FILE"),
            key_file or _variable("KEY_FILE"),
        )
        self._ca, self._cert, self._key = (os.path.abspath(file) if file else None for file in given)
        if self._key and not self._cert:
            raise ValueError("a key file needs a certificate file")
        self._files = [file for file in (self._ca, self._cert, self._key) if file]
        self.is_configured = bool(self._files)
        self._versions = self._stat()
        self._context = self._load() if self._files else None

    def __reduce__(self) -> tuple[object, ...]:
        return TLS, (self._ca, self._cert, self._key)

    def context(self) -> ssl.SSLContext:
        """Follows renewed files. While they are incomplete or do not match, the former ones stay in use."""
        with contextlib.suppress(OSError, ValueError):
            if (versions := self._stat()) != self._versions and all(map(os.path.isfile, self._files)):
                self._context = self._load()
                self._versions = versions
        self._context = self._context or self._load()
        return self._context

    def _stat(self) -> list[tuple[int, int]]:
        return [(status.st_ino, status.st_mtime_ns) for status in map(os.stat, self._files)]

    def _load(self) -> ssl.SSLContext:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        # As for curl and Go, an issuing authority is trusted without its root.
        context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
        try:
            if self._ca:
                context.load_verify_locations(self._ca)
            else:
                context.load_default_certs()
            if self._cert:
                # Without a password, OpenSSL would ask for that of an encrypted key on the terminal.
                context.load_cert_chain(self._cert, self._key, password="")
        except ssl.SSLError as error:
            rule = "they must be PEM, and the key must be unencrypted and match the certificate"
            raise ValueError(f"cannot use the TLS files {', '.join(self._files)}: {rule} ({error})") from error
        return context


class Settings:
    def __init__(self, endpoints: str | Iterable[str] | None, token: AccessToken, tls: TLS, timeout: float) -> None:
        if timeout > limits.CALL_MAX:
            raise ValueError(f"timeout must be at most {limits.CALL_MAX:g} s")
        if endpoints is None:
            endpoints = _variable("ENDPOINTS") or _LOCAL_CLUSTER
        texts = _words(endpoints if isinstance(endpoints, str) else ",".join(endpoints))
        if not texts:
            raise ValueError("the list of endpoints is empty")
        self.endpoints = tuple(dict.fromkeys(parse_endpoint(text, tls.is_configured) for text in texts))
        self.token = token
        self.tls = tls
        self.timeout = timeout
        self.is_closed = False
        self.inheritance = Inheritance(self.endpoints, tls)


class Inheritance:
    """The locks of the enclosing `concord lock` commands, which bind a client of the cluster that has granted them.

    A client that shares no endpoint with the command may reach that cluster under another name. So its writes carry
    the tokens and name the cluster, until a reply shows whether it does.
    """

    def __init__(self, endpoints: tuple[Endpoint, ...], tls: TLS) -> None:
        try:
            pairs = zip((_variable("LOCK") or "").split(), (_variable("FENCING_TOKEN") or "").split(), strict=True)
            locks = tuple(Fence(checked_path(unquote(path, errors="strict")), int(token)) for path, token in pairs)
        except ValueError:
            raise ValueError("CONCORD_LOCK and CONCORD_FENCING_TOKEN are malformed or do not match") from None
        around = set()
        for text in _words(_variable("ENDPOINTS") or ""):
            with contextlib.suppress(ValueError):
                around.add(parse_endpoint(text, tls.is_configured))
        self.cluster = (_variable("LOCK_CLUSTER") or "").lower() or None
        if locks and not re.fullmatch(r"[0-9a-f]*", self.cluster or ""):
            raise ValueError("CONCORD_LOCK_CLUSTER is not the id of a cluster")
        self.is_certain = bool(locks) and not (around and around.isdisjoint(endpoints))
        self._fences = locks if self.is_certain or self.cluster else ()

    def fences(self, cluster: str | None) -> tuple[Fence, ...]:
        """Returns those for a write that names this cluster, or none."""
        return self._fences if self.is_certain or cluster in (None, self.cluster) else ()

    def note_reply(self, cluster: str | None) -> None:
        if self._fences and cluster == self.cluster:
            self.is_certain = True

    def renounce(self) -> bool:
        """Follows a refusal by another cluster. Returns whether the client is now free of the locks, for good."""
        if not self.is_certain:
            self._fences = ()
        return not self.is_certain


def _words(endpoints: str) -> list[str]:
    return endpoints.replace(",", " ").split()
