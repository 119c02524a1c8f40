import ConcordBytes
import ConcordModel

/// A decoded packet of a client.
enum Request {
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
    case setWatches(after: Int64, WatchLists)
    case auth(scheme: [UInt8], credentials: [UInt8])
    case whoAmI
    case ping
    case refused(ZooKeeperError, closes: Bool)

    /// The watches that a client had before it reconnected.
    struct WatchLists {
        var data: [[UInt8]]
        var exists: [[UInt8]]
        var children: [[UInt8]]
        var persistent: [[UInt8]] = []
        var recursive: [[UInt8]] = []
    }

    /// Whether the answer depends on the state, so that it must follow a read barrier.
    var readsState: Bool {
        switch self {
        case .connect, .read, .multiRead, .sync, .getEphemerals, .addWatch, .setWatches: true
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
            var lists = WatchLists(
                data: try reader.readStrings(), exists: try reader.readStrings(), children: try reader.readStrings())
            if code == .setWatches2 {
                (lists.persistent, lists.recursive) = (try reader.readStrings(), try reader.readStrings())
            }
            return .setWatches(after: zxid, lists)
        case .auth:
            _ = try reader.readInt()
            return .auth(
                scheme: try reader.readOptionalBytes() ?? [], credentials: try reader.readOptionalBytes() ?? [])
        case .sasl: return .refused(.authFailed, closes: true)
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
        guard count < ModelLimits.stepsPerCommandMax else { throw .tooLong }
        guard let code = OpCode(rawValue: type) else { throw .invalid }
        return code
    }
}
