import ConcordChecker
import Foundation

/// The reason why a history could not be checked.
struct CheckError: Error {
    var message: String
}

/// A history read from a file, and its verdict.
struct CheckedHistory {
    let history: History
    /// The name of the model or workload that the history was checked against.
    let subject: String
    let properties: [TestedProperty]
    let verdict: Verdict
    let seconds: Double
    private(set) var summary: String?

    /// Larger files are rejected because the whole history is held in memory.
    static let fileBytesMax = 4 << 30
    private static let tooLarge = CheckError(message: "larger than \(fileBytesMax >> 30) GiB")

    init(file: String, model chosen: Model?, initial: HistoryValue?, seconds: Int) throws(CheckError) {
        let start = ContinuousClock.now
        history = try Self.history(in: file)
        let model: Model
        if let chosen { model = chosen } else { model = try Self.onlyModel(of: history) }
        subject = model.rawValue
        properties = TestedProperty.all(of: model, in: history)
        let initial = initial ?? (model == .counter ? .int(0) : .null)
        verdict = Checker.check(
            history.operations(for: model, initial: initial), model: model, initial: initial,
            limits: CheckLimits(seconds: seconds)
        ).unlessEmpty(history)
        self.seconds = (ContinuousClock.now - start) / .seconds(1)
    }

    /// Checks the history of a run with its workload's checker.
    init(file: String, workload: any Workload, name: String, seconds: Int) throws(CheckError) {
        let start = ContinuousClock.now
        history = try Self.history(in: file)
        subject = name
        properties = TestedProperty.all(of: workload, named: name, in: history)
        verdict = workload.check(history, limits: CheckLimits(seconds: seconds)).unlessEmpty(history)
        self.seconds = (ContinuousClock.now - start) / .seconds(1)
        summary = workload.summary(of: history)
    }

    private static func history(in file: String) throws(CheckError) -> History {
        let bytes = try Self.bytes(of: file)
        do throws(HistoryError) { return try HistoryReader.read(bytes) } catch {
            throw CheckError(message: error.description)
        }
    }

    private static func onlyModel(of history: History) throws(CheckError) -> Model {
        let possible = history.possibleModels
        if possible.count == 1 { return possible[0] }
        let all = (possible.isEmpty ? Model.allCases : possible).map(\.rawValue).joined(separator: ", ")
        throw CheckError(message: "cannot infer the model; pass '--model', one of \(all)")
    }

    /// Returns the text as UTF-8. Foundation follows the byte-order mark of a file.
    static func bytes(of file: String) throws(CheckError) -> [UInt8] {
        let text: String?
        do {
            text = try file == "-" ? String(bytes: standardInput(), encoding: .utf8) : Self.text(ofFile: file)
        } catch let error as CheckError {
            throw error
        } catch {
            throw CheckError(message: "cannot be read: \(error.localizedDescription)")
        }
        guard let bytes = text.map({ Array($0.utf8) }), !bytes.contains(0) else {
            throw CheckError(message: "the file is not UTF-8 text; save it as UTF-8")
        }
        return bytes
    }

    private static func text(ofFile file: String) throws -> String? {
        let attributes = try FileManager.default.attributesOfItem(atPath: realPath(file))
        guard attributes[.type] as? FileAttributeType == .typeRegular else {
            throw CheckError(message: "not a regular file")
        }
        guard let size = attributes[.size] as? Int, size <= fileBytesMax else { throw tooLarge }
        var encoding = String.Encoding.utf8
        do {
            return try String(contentsOfFile: file, usedEncoding: &encoding)
        } catch CocoaError.fileReadCorruptFile {
            return nil
        }
    }

    private static func standardInput() throws -> [UInt8] {
        var bytes: [UInt8] = []
        while let piece = try FileHandle.standardInput.read(upToCount: 1 << 20), !piece.isEmpty {
            guard bytes.count + piece.count <= fileBytesMax else { throw tooLarge }
            bytes.append(contentsOf: piece)
        }
        return bytes
    }

    private static func realPath(_ file: String) -> String {
        URL(fileURLWithPath: file).resolvingSymlinksInPath().path
    }
}

extension CheckLimits {
    fileprivate init(seconds: Int) {
        let deadline = ContinuousClock.now + .seconds(seconds)
        self.init(isOutOfTime: { ContinuousClock.now > deadline })
    }
}

/// One entry of a directory's verdicts.json.
struct ExpectedVerdict {
    var file: String
    var model: Model?
    var initial: HistoryValue?
    var verdict: String

    static func read(_ directory: String) throws(CheckError) -> [ExpectedVerdict] {
        let bytes = try CheckedHistory.bytes(of: "\(directory)/verdicts.json")
        let value: HistoryValue
        do throws(HistoryError) { value = try HistoryValue(json: bytes) } catch {
            throw CheckError(message: error.description)
        }
        guard let entries = value.list, !entries.isEmpty else {
            throw CheckError(message: "expected a non-empty list of verdicts")
        }
        var verdicts: [ExpectedVerdict] = []
        for entry in entries {
            guard let file = entry["file"]?.text, let valid = entry["valid"] else {
                throw CheckError(message: "an entry needs 'file' and 'valid': \(entry)")
            }
            let verdict: String
            switch valid {
            case .bool(true): verdict = "valid"
            case .bool(false): verdict = "violation"
            case .text("unknown"): verdict = "unknown"
            default: throw CheckError(message: "'valid' is true, false or \"unknown\": \(entry)")
            }
            var model: Model?
            if let name = entry["model"]?.text {
                model = Model(rawValue: name)
                if model == nil { throw CheckError(message: "no such model: \(name)") }
            }
            verdicts.append(ExpectedVerdict(file: file, model: model, initial: entry["initial"], verdict: verdict))
        }
        return verdicts
    }
}

extension Verdict {
    var label: String {
        switch self {
        case .valid: "valid"
        case .violation: "violation"
        case .unknown: "unknown"
        }
    }
}

extension Verdict {
    /// A history without operations usually means that its recording failed, which a script must not take for success.
    fileprivate func unlessEmpty(_ history: History) -> Verdict {
        guard case .valid = self, history.operations.isEmpty else { return self }
        return .unknown("the history has no operation of a client")
    }
}
