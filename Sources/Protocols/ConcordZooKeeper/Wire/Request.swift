import ConcordBytes
import ConcordModel

/// A decoded packet of a client.
enum Request: Sendable {
    case connect(ConnectRequest)
    case command(FourLetterWord)
    case write([WriteStep], isMulti: Bool)
    case closeSession
    /// One of the requests that name a path and perhaps set a watch.
    case read(OpCode, path: [UInt8], watches: Bool)
    case multiRead([(code: OpCode, path: [UInt8])])
    case sync(path: [UInt8]?)
    case getEphemerals(prefix: [UInt8])
    case addWatch(path: [UInt8], WatchModes)
    case findWatches(path: [UInt8], WatchModes, removes: Bool)
    /// The watches that a client had before it reconnected, and that have yet to be set again.
    case setWatches(after: Int64, ArraySlice<(kind: WatchKind, path: [UInt8])>)
    case auth(scheme: [UInt8], credentials: [UInt8])
    case sasl(token: [UInt8])
    case whoAmI
    case ping
    case refused(ZooKeeperError, closes: Bool)

    /// The lists of `setWatches2`, in their order. `setWatches` has the first three.
    enum WatchKind: CaseIterable {
        case data, exists, children, persistent, recursive
    }

    /// Whether the answer depends on the state, so that it must follow a read barrier.
    var readsState: Bool {
        switch self {
        case .connect, .read, .multiRead, .sync, .getEphemerals, .addWatch, .setWatches, .sasl: true
        case .auth(_, let credentials): DigestCredentials(credentials).token != nil
        case .command, .write, .closeSession, .findWatches, .whoAmI, .ping, .refused: false
        }
    }

    /// Decodes what follows the header. As in ZooKeeper, trailing bytes are ignored.
    init(type: Int32, body reader: inout JuteReader) {
        guard let code = OpCode(rawValue: type) else {
            self = .refused(.unimplemented, closes: true)
            return
        }
        do {
            self = try Request.decode(code, &reader)
        } catch {
            self = .refused(error == .tooLong ? .badArguments : .marshallingError, closes: false)
        }
    }

    private static func decode(_ code: OpCode, _ reader: inout JuteReader) throws(ByteError) -> Request {
        switch code {
        case .create, .create2, .createContainer, .createTTL, .delete, .setData, .setACL, .check:
            return .write([try WriteStep(code, decoding: &reader)], isMulti: false)
        case .multi:
            var steps: [WriteStep] = []
            while let code = try nextOperation(&reader, after: steps.count) {
                steps.append(try WriteStep(inMulti: code, decoding: &reader))
            }
            return .write(steps, isMulti: true)
        case .multiRead:
            var reads: [(code: OpCode, path: [UInt8])] = []
            while let code = try nextOperation(&reader, after: reads.count) {
                guard code == .getData || code == .getChildren else { throw .invalid }
                reads.append((code, try reader.readBytes()))
                _ = try reader.readBool()
            }
            return .multiRead(reads)
        case .exists, .getData, .getChildren, .getChildren2:
            return .read(code, path: try reader.readBytes(), watches: try reader.readBool())
        case .getACL, .getAllChildrenNumber: return .read(code, path: try reader.readBytes(), watches: false)
        case .sync: return .sync(path: try reader.readOptionalBytes())
        case .getEphemerals: return .getEphemerals(prefix: try reader.readOptionalBytes() ?? [])
        case .addWatch: return .addWatch(path: try reader.readBytes(), try WatchModes(mode: try reader.readInt()))
        case .checkWatches, .removeWatches:
            return .findWatches(
                path: try reader.readBytes(), try WatchModes(watcherType: try reader.readInt()),
                removes: code == .removeWatches)
        case .setWatches, .setWatches2:
            let zxid = try reader.readLong()
            var watches: [(kind: WatchKind, path: [UInt8])] = []
            for kind in WatchKind.allCases.prefix(code == .setWatches ? 3 : 5) {
                watches += try reader.readStrings().map { (kind, $0) }
            }
            return .setWatches(after: zxid, watches[...])
        case .auth:
            _ = try reader.readInt()
            return .auth(
                scheme: try reader.readOptionalBytes() ?? [], credentials: try reader.readOptionalBytes() ?? [])
        case .sasl: return .sasl(token: try reader.readOptionalBytes() ?? [])
        case .reconfig: return .refused(.reconfigDisabled, closes: false)
        case .closeSession: return .closeSession
        case .whoAmI: return .whoAmI
        case .ping: return .ping
        }
    }

    /// Reads the header of a multi's next operation; `nil` at the end.
    private static func nextOperation(_ reader: inout JuteReader, after count: Int) throws(ByteError) -> OpCode? {
        let (type, isEnd, _) = (try reader.readInt(), try reader.readBool(), try reader.readInt())
        guard !isEnd else { return nil }
        guard count < ZNodeLimits.stepsPerMultiMax else { throw .tooLong }
        guard let code = OpCode(rawValue: type) else { throw .invalid }
        return code
    }
}
