package import ConcordAPI
package import ConcordLinux

extension TokenText {
    package static func token(atPath path: String) throws(SystemError) -> String {
        guard let token = token(inFile: Array(try TextFile.read(path, bytesMax: fileBytesMax).utf8)) else {
            throw SystemError(operation: "read a token", text: "'\(path)' \(fileRule)")
        }
        return token
    }
}
