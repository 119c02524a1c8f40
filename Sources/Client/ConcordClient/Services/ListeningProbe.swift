import ConcordText

#if SocketTransport && os(Linux)
    import ConcordLinux
#else
    import Foundation

    #if canImport(FoundationNetworking)
        import FoundationNetworking
    #endif
#endif

/// Checks whether a service is listening by opening a connection and closing it immediately.
package enum ListeningProbe {
    static let timeoutMilliseconds: UInt64 = 1000

    #if SocketTransport && os(Linux)
        /// Whether `host` accepts a connection at `port`.
        package static func accepts(host: String, port: UInt16) async -> Bool {
            await withCheckedContinuation { continuation in
                do throws(SystemError) {
                    // Name resolution and connecting are blocking calls, so they get a dedicated thread.
                    let thread = try Thread.start(name: "concord-probe") {
                        continuation.resume(returning: connects(HostAndPort(host: host, port: port)))
                    }
                    thread.detach()
                } catch {
                    continuation.resume(returning: false)
                }
            }
        }

        private static func connects(_ target: HostAndPort) -> Bool {
            do throws(SystemError) {
                _ = try BlockingStream.connect(
                    to: target, at: SocketRoute.addresses.resolve(target), timeoutMilliseconds: timeoutMilliseconds)
                return true
            } catch {
                return false
            }
        }
    #else
        /// Whether `host` accepts a connection at `port`. Foundation has no raw TCP API on Linux, so this sends an HTTP
        /// request. Any response counts, even one that is not HTTP.
        package static func accepts(host: String, port: UInt16) async -> Bool {
            let authority = host.contains(":") ? "[\(host)]:\(port)" : "\(host):\(port)"
            guard let url = URL(string: "http://\(authority)/") else { return false }
            var request = URLRequest(url: url, timeoutInterval: Double(timeoutMilliseconds) / 1000)
            request.httpMethod = "HEAD"
            do {
                _ = try await URLSession.shared.data(for: request)
                return true
            } catch let error as URLError {
                let failures: [URLError.Code] = [
                    .cannotConnectToHost, .cannotFindHost, .dnsLookupFailed, .timedOut, .notConnectedToInternet,
                    .appTransportSecurityRequiresSecureConnection,
                ]
                return !failures.contains(error.code)
            } catch {
                return false
            }
        }
    #endif
}
