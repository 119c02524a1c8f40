import ConcordAPI
import ConcordBytes
import ConcordText

/// A name that is allowed in `Host`. As in a certificate, `*.example.com` stands for any one label.
package struct HostName: Equatable, Sendable {
    /// In lower case, without a final dot.
    private let bytes: [UInt8]

    /// Takes the name from what people write: `Name.`, `name:7400` or `https://name/path`.
    /// - Returns: `nil` if no `Host` could match.
    package init?(_ text: String) {
        guard let name = URLText(text)?.host else { return nil }
        bytes = HostName.withoutFinalDot(name).map(\.asciiLowercased)
        let plain = bytes.dropFirst(bytes.starts(with: "*.".utf8) ? 2 : 0)
        guard plain.first == UInt8(ascii: "[") || !plain.isEmpty && plain.allSatisfy(HostAndPort.isNameByte) else {
            return nil
        }
    }

    /// - Parameter name: a `Host` without its port.
    func matches(_ name: ArraySlice<UInt8>) -> Bool {
        var (name, own) = (HostName.withoutFinalDot(name), bytes[...])
        if own.first == UInt8(ascii: "*") {
            guard let dot = name.firstIndex(of: UInt8(ascii: ".")), dot > name.startIndex,
                name[..<dot].allSatisfy(HostAndPort.isNameByte)
            else { return false }
            name = name[dot...]
            own = own.dropFirst()
        }
        return name.elementsEqual(own) { $0.asciiLowercased == $1 }
    }

    private static func withoutFinalDot(_ name: ArraySlice<UInt8>) -> ArraySlice<UInt8> {
        name.last == UInt8(ascii: ".") ? name.dropLast() : name
    }
}

/// The address of a page as a browser names it in `Origin` (RFC 6454 §6.2).
package struct PageOrigin: Equatable, Sendable {
    let bytes: [UInt8]
    let host: HostName

    /// Takes any `http` or `https` URL of the page.
    package init?(_ text: String) {
        guard let url = URLText(text), let scheme = url.scheme, let host = HostName(text),
            url.host.first != UInt8(ascii: "*")
        else { return nil }
        let isDefault = url.port.isEmpty || url.port.equals(scheme == "https" ? "443" : "80")
        let port = isDefault ? [] : [UInt8(ascii: ":")] + url.port
        bytes = Array("\(scheme)://".utf8) + url.host.map(\.asciiLowercased) + port
        self.host = host
    }
}

/// The parts of `[SCHEME://]HOST[:PORT][/PATH]`. An IPv6 address keeps its brackets.
struct URLText {
    private(set) var scheme: String?
    let host: ArraySlice<UInt8>
    let port: ArraySlice<UInt8>

    init?(_ text: String) {
        let scheme = ["http", "https"].first { text.lowercased().hasPrefix("\($0)://") }
        let rest = [UInt8](text.utf8).dropFirst(scheme.map { $0.count + 3 } ?? 0)
        self.init(authority: scheme == nil ? rest : rest.prefix { $0 != UInt8(ascii: "/") })
        self.scheme = scheme
    }

    /// Parses the value of `Host`.
    init?(authority: ArraySlice<UInt8>) {
        let parts = HostAndPort.split(authority)
        host = parts.host
        port = parts.port ?? []
        guard !host.isEmpty, host.first != UInt8(ascii: "[") || host.last == UInt8(ascii: "]"), port.count <= 5,
            port.allSatisfy(\.isASCIIDigit)
        else { return nil }
    }
}
