#if SocketTransport
    import ConcordAPI
    import ConcordClient
    import ConcordCommandLine
    import ConcordLinux
    import Foundation

    /// Keeps the secrets `NAME-authority` and `NAME-tls`. It never replaces an authority or the cluster secret.
    struct ChartKeys {
        let release: ChartRelease
        let api: KubernetesAPI
        let tool: Tool

        /// The copy of the authorities that verify the members.
        var caFile: String { "\(tool.parsed[KubernetesDeclaration.workDirectory])/ca.crt" }

        /// Renews the certificates when that is due.
        /// - Parameter isNew: whether all volumes are empty, so that missing keys may be made.
        /// - Returns: the authorities that verify the members, which are also in `caFile`.
        func maintain(isNew: Bool, _ notes: inout ChangeNotes) async throws(ConcordError) -> String? {
            let name = "\(release.name)-tls"
            var found = try await api.get("secrets/\(name)")
            if found == nil, isNew {
                found = try await api.write(secret: name, ["cluster.secret": ChartTokens.randomSecret()], over: nil)
            }
            guard let files = found else {
                notes.note("the secret \(name) is missing, so no member can start; put it back", about: "keys")
                return nil
            }
            guard files["cluster.secret"] != nil else {
                throw Self.refusal("the secret \(name) belongs to something else; give this release another name")
            }
            var trust = files["ca.crt"]
            do throws(ConcordError) {
                if let source = tool.parsed[KubernetesDeclaration.trustSecret] {
                    guard trust == nil else { throw Self.refusal("tls.issuer cannot change after the installation") }
                    trust = try await api.get("secrets/\(source)")?["ca.crt"]
                    guard trust != nil else { throw Self.refusal("the secret \(source) has no ca.crt yet") }
                } else {
                    trust = try await renew(files, mayCreate: isNew && trust == nil)["ca.crt"]
                }
                notes.note(nil, about: "keys")
            } catch {
                // The present certificates still work, and updates must go on.
                guard trust != nil else { throw error }
                notes.note("the certificates are not renewed: \(error.detail)", about: "keys")
            }
            if let trust { try Self.keep(trust, in: caFile) }
            return trust
        }

        /// Writes a file unless it has this text already.
        static func keep(_ text: String, in file: String) throws(ConcordError) {
            guard (try? TextInput.read(file, bytesMax: ChartLimits.fileBytesMax)) != text else { return }
            do throws(AtomicFile.Failure) {
                try AtomicFile.write(Array(text.utf8), to: file, syncs: false)
            } catch {
                throw refusal("cannot write \(file): \(error)")
            }
        }

        private func renew(_ files: KubernetesObject, mayCreate: Bool) async throws(ConcordError) -> KubernetesObject {
            let name = "\(release.name)-authority"
            var found = try await api.get("secrets/\(name)")
            if found == nil, mayCreate { found = try await api.write(secret: name, try newAuthorities(), over: nil) }
            guard let authority = found else { throw Self.refusal("the secret \(name) is missing") }

            let days = tool.parsed[KubernetesDeclaration.days]
            let hosts = tool.parsed[KubernetesDeclaration.hosts] ?? []
            let terms = "\(tool.parsed[KubernetesDeclaration.generation]) \(days) \(hosts.joined(separator: ","))"
            let now = Certificate.now
            let isDue = now >= files["renew-at"].flatMap { Int64($0) } ?? 0
            let bundles = ["ca.crt", "peer-ca.crt"]
            guard isDue || files["terms"] != terms || bundles.contains(where: { files[$0] != authority[$0] }) else {
                return files
            }
            for bundle in bundles {
                guard let trusted = files[bundle] else { continue }
                let signer = Self.certificates(in: authority[bundle] ?? "").first
                guard signer.map(Self.certificates(in: trusted).contains) == true else {
                    throw Self.refusal("the members do not trust the first certificate in \(bundle) of \(name)")
                }
            }
            var values = try certificates(from: authority, hosts: hosts, days: days)
            for bundle in bundles { values[bundle] = authority[bundle] }
            values["terms"] = terms
            values["renew-at"] = "\(now + Int64(days) * 86400 * 2 / 3)"
            let renewed = try await api.write(secret: files.metadata.name, values, over: files)
            tool.note("issued certificates for \(days) days")
            return renewed
        }

        private func newAuthorities() throws(ConcordError) -> [String: String?] {
            var values: [String: String?] = [:]
            do throws(SystemError) {
                for (stem, name) in [("ca", "Concord CA"), ("peer-ca", "Concord peer CA")] {
                    let authority = try CertificateAuthority(name: name, days: CertificateDirectory.authorityDays)
                    Self.add(authority.identity, as: stem, to: &values)
                }
            } catch {
                throw Self.refusal("\(error)")
            }
            return values
        }

        private func certificates(from secret: KubernetesObject, hosts: [String], days: Int) throws(ConcordError)
            -> [String: String?]
        {
            func file(_ key: String) -> PEMFile {
                PEMFile(path: "\(key) of \(secret.metadata.name)", bytes: Array((secret[key] ?? "").utf8))
            }
            let clients = CertificateAuthority(TLSIdentity(certificate: file("ca.crt"), key: file("ca.key")))
            let peers = CertificateAuthority(TLSIdentity(certificate: file("peer-ca.crt"), key: file("peer-ca.key")))
            var values: [String: String?] = [:]
            do throws(SystemError) {
                for number in 0..<ChartLimits.membersMax {
                    let name = release.pod(number)
                    let usage = CertificateAuthority.Usage.server(hosts: [release.host(number)] + hosts + ["127.0.0.1"])
                    Self.add(try clients.issue(name, for: usage, days: days), as: "\(name).server", to: &values)
                    Self.add(try peers.issue(name, for: .peer, days: days), as: "\(name).peer", to: &values)
                }
            } catch {
                throw Self.refusal("\(error)")
            }
            return values
        }

        private static func add(_ identity: TLSIdentity, as stem: String, to values: inout [String: String?]) {
            values["\(stem).crt"] = String(decoding: identity.certificate.bytes, as: UTF8.self)
            values["\(stem).key"] = String(decoding: identity.key.bytes, as: UTF8.self)
        }

        /// Returns the Base64 text of each certificate.
        private static func certificates(in text: String) -> [String] {
            text.components(separatedBy: "-----BEGIN CERTIFICATE-----").dropFirst().map { block in
                String(block.prefix { $0 != "-" }.filter { !$0.isWhitespace })
            }
        }

        private static func refusal(_ text: String) -> ConcordError { ConcordError(.invalidArgument, detail: text) }
    }
#endif
