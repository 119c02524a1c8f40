/// The process behind a lease, as it describes itself in the header `Concord-Process`. It is shown to people, and
/// nothing depends on it.
package struct ProcessDocument: Codable, Hashable, Sendable {
    package static let headerName = "Concord-Process"

    package var host: String?
    package var pid: UInt32?
    package var user: String?
    /// The program's name. Its arguments are left out, because they may contain secrets.
    package var program: String?

    package init(host: String? = nil, pid: UInt32? = nil, user: String? = nil, program: String? = nil) {
        self.host = host
        self.pid = pid
        self.user = user
        self.program = program
    }

    /// Parses `host=db1&pid=42&user=root&program=backup.sh`, encoded like a form. Other names are ignored.
    /// - Returns: `nil` if the text is malformed or has none of the four names.
    package init?(header: ArraySlice<UInt8>) {
        guard let fields = URLComponent.fields(ofForm: header) else { return nil }
        for field in fields {
            guard let value = String(validating: field.value, as: UTF8.self) else { return nil }
            switch field.name {
            case "host": host = value
            case "user": user = value
            case "program": program = value
            case "pid":
                pid = UInt32(value)
                if pid == nil { return nil }
            default: break
            }
        }
        if self == ProcessDocument() { return nil }
    }

    /// The value of the header. Each name is cut to 100 bytes, so that the whole fits the server's limit.
    package var header: String {
        let fields = [("host", host), ("pid", pid.map { "\($0)" }), ("user", user), ("program", program)]
        return fields.compactMap { name, value in
            guard var scalars = value?.unicodeScalars.prefix(100) else { return nil }
            while Substring(scalars).utf8.count > 100 { scalars = scalars.dropLast() }
            let encoded = NodePath.percentEncode([UInt8](Substring(scalars).utf8)).flatMap { byte in
                byte == UInt8(ascii: "&")
                    ? [UInt8]("%26".utf8) : byte == UInt8(ascii: "+") ? [UInt8]("%2B".utf8) : [byte]
            }
            return "\(name)=\(String(decoding: encoded, as: UTF8.self))"
        }.joined(separator: "&")
    }

    /// Text such as `backup.sh (pid 42) of root@db1`.
    package var text: String {
        let name = [program, pid.map { program == nil ? "pid \($0)" : "(pid \($0))" }].compactMap(\.self)
        let place = [user, host].compactMap(\.self).joined(separator: "@")
        return [name.joined(separator: " "), place].filter { !$0.isEmpty }.joined(separator: " of ")
    }
}
