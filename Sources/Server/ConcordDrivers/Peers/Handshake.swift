package import ConcordBytes
internal import ConcordLinux
internal import ConcordModel
package import ConcordRaft
package import ConcordReplica

/// The reason a peer handshake failed.
package enum HandshakeFailure: Error, Equatable, Sendable {
    /// The received bytes are not a valid handshake.
    case malformed
    case otherVersion(oldest: UInt16, newest: UInt16)
    /// The peer offers a feature level below the floor.
    case levelTooLow(UInt16)
    /// The peer is this member itself, or runs on a copy of its data directory.
    case ownID
    /// Another run of the same member still answers.
    case secondRun
    case wrongSecret
    case otherCluster(theirs: ClusterID, own: ClusterID)
    /// The dialer looks only for other clusters of its family, and the peer belongs to none.
    case noRelative
    /// The peer rejected the handshake for the given reason.
    case refused(HandshakeRefusal)
    /// This member uses TLS and the peer does not.
    case notTLS
    /// The TLS handshake failed, or the certificate is that of another member.
    case tls(String)
}

/// The reason sent to a rejected peer before closing. It is unauthenticated, so it is only a hint.
package enum HandshakeRefusal: UInt8, Sendable {
    case malformed = 1
    case otherVersion = 2
    case ownID = 3
    case wrongSecret = 4
}

/// The peer handshake, as a state machine without I/O. Before any message is processed, both sides prove that they know
/// the cluster secret. The proofs also authenticate both hellos.
///
///     dialer → acceptor   hello
///     acceptor → dialer   hello
///     dialer → acceptor   proof
///     acceptor → dialer   proof
///
/// A proof is an HMAC-SHA-256 of a label, the prover's role and both hellos. A fresh nonce in each hello prevents
/// replay, and the role prevents reflection. The dialer sends its proof first, so merely connecting yields nothing from
/// which to guess the secret.
package struct Handshake: Sendable {
    package enum Progress: Equatable, Sendable {
        case needMore
        case established(PeerIdentity)
        /// The caller should flush the output and then close the connection.
        case failed(HandshakeFailure)
    }

    private enum Stage: Sendable {
        case awaitingHello
        case awaitingProof(PeerHello, theirBytes: [UInt8])
        case finished
    }

    private let role: PeerHello.Role
    private var own: PeerHello
    private var ownBytes: [UInt8]
    private var secret: [UInt8]
    private let previousSecret: [UInt8]?
    private let expectedCluster: ClusterID?
    private let levelFloor: UInt16
    private var stage = Stage.awaitingHello
    /// The identity in the peer's hello, which is unauthenticated until the handshake is established.
    private(set) var claimedIdentity: PeerIdentity?
    /// Set by the owner, after the hello, to refuse the peer once it has proved who it is.
    var isSecondRun = false
    /// Sent to a peer that claims to belong to an ancestor.
    package var notice: TakeoverNotice?
    /// Makes a dialer give up before its proof, unless the peer claims to belong to an ancestor or a successor. A member
    /// that has no cluster yet would otherwise take this one for its own.
    package var seeksRelatives = false
    private var hasSeenNotice = false
    /// Sent to a successor along with the proof, since its source may lack members that have joined later.
    var ownPeers: [String] = []
    private var claimedPeers: AncestralAddresses?
    /// The addresses that a member of an ancestor has named, once it has proved the secret.
    package private(set) var ancestorsMet: [String] = []

    /// - Parameters:
    ///   - previousSecret: a second secret that an acceptor accepts. It answers with the one that the dialer used.
    ///   - nonce: fresh random bytes.
    ///   - expectedCluster: the only cluster this member may join if it has none yet; `nil` allows any.
    ///   - levelFloor: the lowest feature level that the peer may offer.
    ///   - output: receives the hello immediately if `role` is `.dialer`.
    package init(
        role: PeerHello.Role, identity: PeerIdentity, secret: [UInt8], previousSecret: [UInt8]? = nil, nonce: [UInt8],
        expectedCluster: ClusterID? = nil, levelFloor: UInt16 = ModelLimits.featureLevelFloor, output: inout ByteQueue
    ) {
        self.role = role
        self.secret = secret
        self.previousSecret = previousSecret
        self.expectedCluster = expectedCluster
        self.levelFloor = levelFloor
        own = PeerHello(role: role, nonce: nonce, identity: identity)
        ownBytes = own.encoded()
        if role == .dialer { appendHello(to: &output) }
    }

    /// Processes received bytes. After `established`, any bytes left in `input` are ordinary peer messages.
    package mutating func receive(_ input: inout ByteQueue, output: inout ByteQueue) -> Progress {
        do throws(HandshakeFailure) {
            while true {
                guard let frame = try Handshake.frame(in: input) else { return .needMore }
                let payload = Array(input.storage[frame.payload])
                input.consume(frame.byteCount)
                if let peer = try handle(frame.kind, payload, output: &output) { return .established(peer) }
            }
        } catch {
            stage = .finished
            if let refusal = error.refusal {
                PeerFrame.append(.refusal, to: &output) { $0.write(refusal.rawValue) }
            }
            return .failed(error)
        }
    }

    private static func frame(in input: ByteQueue) throws(HandshakeFailure) -> PeerFrame? {
        do throws(PeerFrame.Failure) {
            return try PeerFrame.first(in: input, payloadBytesMax: ServerLimits.handshakeFrameBytesMax)
        } catch {
            throw .malformed
        }
    }

    /// - Returns: the peer's identity, once it is authenticated.
    private mutating func handle(
        _ kind: PeerFrame.Kind, _ payload: [UInt8], output: inout ByteQueue
    ) throws(HandshakeFailure) -> PeerIdentity? {
        if kind == .refusal {
            guard payload.count == 1, let refusal = HandshakeRefusal(rawValue: payload[0]) else { throw .malformed }
            throw .refused(refusal)
        }
        if kind == .notice {
            try checkNotice(payload)
            return nil
        }
        if kind == .addresses {
            var reader = ByteReader(payload)
            guard claimedPeers == nil, let addresses = try? AncestralAddresses(decoding: &reader) else {
                throw .malformed
            }
            claimedPeers = addresses
            return nil
        }
        switch stage {
        case .awaitingHello:
            guard kind == .hello else { throw .malformed }
            let hello = try checkedHello(payload)
            claimedIdentity = hello.identity
            stage = .awaitingProof(hello, theirBytes: payload)
            try greetRelative(hello.identity.clusterID, output: &output)
            switch role {
            case .acceptor:
                declareExpectedCluster(to: hello.identity)
                appendHello(to: &output)
            case .dialer: appendProof(over: payload, to: &output)
            }
            return nil
        case .awaitingProof(let hello, let theirBytes):
            guard kind == .proof else { throw .malformed }
            if let previousSecret, !HMACSHA256.equal(payload, tag(of: hello.role, theirBytes: theirBytes)) {
                secret = previousSecret
            }
            let expected = tag(of: hello.role, theirBytes: theirBytes)
            guard HMACSHA256.equal(payload, expected) else { throw .wrongSecret }
            guard !isSecondRun else { throw .secondRun }
            stage = .finished
            // Send the proof even to a member of another cluster, so that it can trust the mismatch it sees.
            if role == .acceptor { appendProof(over: theirBytes, to: &output) }
            if let mismatch = binding.mismatch(with: hello.identity.clusterID) {
                if mismatch.own.succeeds(mismatch.theirs) { ancestorsMet = claimedPeers?.all ?? [] }
                throw .otherCluster(theirs: mismatch.theirs, own: mismatch.own)
            }
            return hello.identity
        case .finished:
            throw .malformed
        }
    }

    private func greetRelative(_ theirs: ClusterID?, output: inout ByteQueue) throws(HandshakeFailure) {
        guard let theirs, let cluster = own.identity.clusterID, cluster.succeeds(theirs) || theirs.succeeds(cluster)
        else {
            if seeksRelatives { throw .noRelative }
            return
        }
        if let notice, cluster.succeeds(theirs) { PeerFrame.append(.notice, to: &output, notice.encode) }
    }

    /// A notice that proves nothing is ignored, since the proofs may still succeed.
    private mutating func checkNotice(_ payload: [UInt8]) throws(HandshakeFailure) {
        guard !exchange(&hasSeenNotice, with: true), let notice = try? TakeoverNotice(decoding: payload) else {
            throw .malformed
        }
        guard let cluster = own.identity.clusterID, notice.cluster.succeeds(cluster),
            notice.proves(secret) || previousSecret.map(notice.proves) == true
        else { return }
        throw .otherCluster(theirs: notice.cluster, own: cluster)
    }

    private func checkedHello(_ payload: [UInt8]) throws(HandshakeFailure) -> PeerHello {
        let hello: PeerHello
        do throws(PeerHello.Failure) {
            hello = try PeerHello(decoding: payload)
        } catch {
            switch error {
            case .malformed: throw .malformed
            case .otherVersion(let oldest, let newest): throw .otherVersion(oldest: oldest, newest: newest)
            }
        }
        guard hello.identity.id != own.identity.id else { throw .ownID }
        guard hello.role != role, hello.nonce != own.nonce else { throw .malformed }
        guard hello.identity.featureLevel >= levelFloor else { throw .levelTooLow(hello.identity.featureLevel) }
        return hello
    }

    private var binding: ClusterBinding { ClusterBinding(own: own.identity.clusterID, expected: expectedCluster) }

    private mutating func declareExpectedCluster(to peer: PeerIdentity) {
        own.identity.clusterID = binding.declaredCluster(to: peer.clusterID)
        ownBytes = own.encoded()
    }

    private func appendHello(to output: inout ByteQueue) {
        PeerFrame.append(.hello, to: &output) { $0.writeRaw(ownBytes) }
    }

    private func appendProof(over theirBytes: [UInt8], to output: inout ByteQueue) {
        if let cluster = own.identity.clusterID, claimedIdentity?.clusterID?.succeeds(cluster) == true {
            var room = ServerLimits.handshakeFrameBytesMax - 4
            let fitting = ownPeers.prefix { address in
                room -= 4 + address.utf8.count
                return room >= 0
            }
            let addresses = AncestralAddresses(Array(fitting))
            if !addresses.isEmpty { PeerFrame.append(.addresses, to: &output, addresses.encode) }
        }
        let tag = tag(of: role, theirBytes: theirBytes)
        PeerFrame.append(.proof, to: &output) { $0.writeRaw(tag) }
    }

    private func tag(of prover: PeerHello.Role, theirBytes: [UInt8]) -> [UInt8] {
        var writer = ByteWriter(capacity: 512)
        writer.writeRaw("concord peer handshake v1\n")
        writer.write(prover.rawValue)
        writer.writeBytes(role == .dialer ? ownBytes : theirBytes)
        writer.writeBytes(role == .dialer ? theirBytes : ownBytes)
        return HMACSHA256.tag(of: writer.bytes, key: secret)
    }
}

extension HandshakeFailure {
    fileprivate var refusal: HandshakeRefusal? {
        switch self {
        case .malformed: .malformed
        case .otherVersion, .levelTooLow: .otherVersion
        case .ownID, .secondRun: .ownID
        case .wrongSecret: .wrongSecret
        case .otherCluster, .noRelative, .refused, .notTLS, .tls: nil
        }
    }

    /// The cluster to which this member must give way. A handshake names another only after it has proved the secret.
    package var successor: ClusterID? {
        guard case .otherCluster(let theirs, let own) = self, theirs.succeeds(own) else { return nil }
        return theirs
    }

    /// A short name for the log.
    package var name: String {
        switch self {
        case .malformed: "malformed"
        case .otherVersion: "other_version"
        case .levelTooLow: "level_too_low"
        case .ownID: "own_id"
        case .secondRun: "second_run"
        case .wrongSecret: "wrong_secret"
        case .otherCluster(let theirs, let own) where own.succeeds(theirs): "ancestor"
        case .otherCluster, .noRelative: "other_cluster"
        case .notTLS: "no_tls"
        case .tls: "tls"
        case .refused(let refusal): "refused_\(refusal)"
        }
    }

    /// A description of the problem and how to fix it.
    package var advice: String {
        switch self {
        case .malformed, .refused(.malformed):
            "received an invalid peer handshake: check that the address is a member's peer port (7401 by default) and "
                + "not its client port, and that both members have TLS certificates or neither"
        case .notTLS:
            "the other side does not speak TLS: give every member a certificate, and use --peer-tls-mode optional "
                + "until all have one"
        case .tls(let reason):
            "\(reason): every member needs a valid certificate in its own name from an authority in --peer-tls-ca"
        case .otherVersion(let oldest, let newest):
            "the peer speaks versions \(oldest) to \(newest) of the peer protocol, this build "
                + "\(PeerHello.versions.lowerBound) to \(PeerHello.versions.upperBound): run builds of adjacent "
                + "versions"
        case .levelTooLow(let level):
            "the peer offers feature level \(level), and this build needs \(ModelLimits.featureLevelFloor): restart the "
                + "peer with this build or the release before it, and without a lower --feature-level-max"
        case .refused(.otherVersion):
            "the peer does not speak this build's version of the peer protocol: run builds of adjacent versions"
        case .secondRun:
            "this peer already runs elsewhere, so its data directory was copied: stop the copy; a new member needs an "
                + "empty directory"
        case .refused(.ownID):
            "the other side has this member's own id, or knows another running member with it: the address leads back "
                + "here, or the data directory was copied; give each member its own address and its own data directory"
        case .ownID:
            "the other side has this member's own id: the address leads back here, or the data directory was "
                + "copied; give each member its own address and its own data directory"
        case .wrongSecret, .refused(.wrongSecret):
            "the two sides have different cluster secrets: start every member with the same --cluster-secret-file"
        case .noRelative: "another program or cluster has the address of a member of the old cluster"
        case .otherCluster(let theirs, let own) where own.succeeds(theirs):
            "the peer belongs to cluster \(theirs), from which this one has taken over: it stops by itself from "
                + "release 0.6.0 on; if it runs an older one, stop it at once"
        case .otherCluster(let theirs, let own) where theirs.succeeds(own):
            "the peer belongs to cluster \(theirs), which has taken over from \(own)"
        case .otherCluster(let theirs, let own):
            "the peer belongs to cluster \(theirs), this member to \(own): stop the one that is in the wrong "
                + "cluster, then mount its proper data directory or let it join with an empty one"
        }
    }
}
