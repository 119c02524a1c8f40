internal import Synchronization

/// The paths of the files from which a context is made.
package struct TLSFiles: Sendable {
    package var identity: (certificate: String, key: String)?
    package var authorities: String?

    package init(identity: (certificate: String, key: String)? = nil, authorities: String? = nil) {
        self.identity = identity
        self.authorities = authorities
    }
}

/// Holds the context of the last valid contents of a set of files.
package final class TLSContextSource: Sendable {
    private struct Contents: Equatable {
        var identity: TLSIdentity?
        var authorities: PEMFile?

        init(_ files: TLSFiles, after old: Contents? = nil) throws(SystemError) {
            // A pipe is read only once, because opening it again could block for ever.
            func read(_ path: String, _ old: PEMFile?, bytesMax: Int = TLSLimits.identityFileBytesMax)
                throws(SystemError) -> PEMFile
            {
                if let old, Descriptor.isSpecialFile(path) { return old }
                return try PEMFile(reading: path, bytesMax: bytesMax)
            }
            if let (certificate, key) = files.identity {
                identity = try TLSIdentity(
                    certificate: read(certificate, old?.identity?.certificate), key: read(key, old?.identity?.key))
            }
            if let path = files.authorities {
                authorities = try read(path, old?.authorities, bytesMax: TLSLimits.authoritiesFileBytesMax)
            }
        }
    }

    private let purpose: TLSContext.Purpose
    private let files: TLSFiles
    private let loaded: Mutex<(contents: Contents, context: TLSContext)>

    package init(_ purpose: TLSContext.Purpose, files: TLSFiles) throws(SystemError) {
        let contents = try Contents(files)
        let context = try TLSContext(purpose, identity: contents.identity, authorities: contents.authorities)
        self.purpose = purpose
        self.files = files
        loaded = Mutex((contents, context))
    }

    package var current: TLSContext { loaded.withLock { $0.context } }

    /// Reads the files again. If they are invalid, or only they have a defect, the current context stays.
    /// - Returns: whether they have changed.
    package func reload() throws(SystemError) -> Bool {
        let contents = try Contents(files, after: loaded.withLock { $0.contents })
        guard loaded.withLock({ $0.contents != contents }) else { return false }
        let context = try TLSContext(purpose, identity: contents.identity, authorities: contents.authorities)
        if purpose == .server, let file = contents.identity?.certificate,
            let defect = context.defect(replacing: current), current.defect() == nil
        {
            throw file.failure("clients could not verify it: \(defect)")
        }
        if let file = contents.identity?.certificate, let defect = context.keyDefect, current.keyDefect == nil {
            throw file.failure(defect)
        }
        loaded.withLock { $0 = (contents, context) }
        return true
    }

    /// Throws if no context can be made of the files as they are now. The current one stays in any case.
    package func checkFiles() throws(SystemError) {
        let contents = try Contents(files, after: loaded.withLock { $0.contents })
        guard loaded.withLock({ $0.contents != contents }) else { return }
        _ = try TLSContext(purpose, identity: contents.identity, authorities: contents.authorities)
    }

    /// Throws if members that trust the current authorities would refuse the certificate in `next`.
    package func checkSuccessor(_ next: TLSFiles) throws(SystemError) {
        let old = loaded.withLock { $0.contents }
        let contents = try Contents(next, after: old)
        guard let identity = contents.identity, identity != old.identity else { return }
        if try current.accepts(identity) { return }
        throw identity.certificate.failure("it is from another authority, so the other members would refuse it")
    }

    /// Returns the context of the files as they are now, or the last valid one while they are being replaced.
    package func refreshed() -> TLSContext {
        _ = try? reload()
        return current
    }
}
