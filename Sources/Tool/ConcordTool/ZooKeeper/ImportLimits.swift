#if SocketTransport
    import ConcordAPI
    import ConcordCopy
    import ConcordModel
    import ConcordText

    /// The limits of `concord import-zookeeper`, and those of the cluster that it writes to.
    struct ImportLimits {
        /// The requests sent before any reply is read. They fit the socket's buffers, so neither side can block the other.
        static let requestBytesMax = 32 << 10
        /// One reply, which holds the names of several million children.
        static let replyBytesMax = 256 << 20
        /// The notifications that may wait for the copier. Beyond that it reconnects, and a sweep finds the changes.
        static let notificationsMax = 1_000_000
        /// A connect response has 37 bytes. Anything long comes from another kind of server.
        static let greetingBytesMax = 1024
        /// The session timeout to ask for, within ZooKeeper's default range. Replies are awaited for two thirds of it.
        static let sessionMilliseconds: Int32 = 30_000
        /// The time for one server to accept a connection or close the session.
        static let connectMilliseconds: UInt64 = 5000
        /// The shortest session that ZooKeeper grants by default is 4 s. If one does expire, a new one is opened.
        static let pingInterval = Duration.seconds(1)
        /// The JSON of one batch, unless a single node has more. Larger batches would delay the cluster's other clients.
        static let batchBytesMax = 1 << 20
        /// The JSON of one node, which leaves space for the rest of the request. It holds a value of almost 3 MiB.
        static let nodeBytesMax = ParsedImport.bytesMax - 64
        /// The skipped nodes that `--json` lists. Standard error names all of them.
        static let listedSkipsMax = 10_000

        let batchNodesMax: Int
        private let valueBytesMax: UInt64
        private let pathBytesMax: UInt64
        private let levelsMax: UInt64

        init(_ value: (Setting) -> UInt64) {
            batchNodesMax = max(1, min(ParsedImport.nodesMax, Int(clamping: value(.nodesChangedMax))))
            valueBytesMax = value(.valueBytesMax)
            pathBytesMax = value(.keyBytesMax)
            levelsMax = value(.keyLevelsMax)
        }

        /// - Parameter key: the node's path in the cluster, which ends with `name`.
        static func check(name: ArraySlice<UInt8>, of key: Key) throws(SkipReason) {
            guard key != EnsembleTree.builtInKey else {
                throw SkipReason("it would become /zookeeper, which is reserved")
            }
            do throws(PathError) {
                guard !name.isEmpty else { throw .emptyComponent }
                guard !name.contains(Key.separator) else { throw .slashInName }
                guard UTF8Text.isValid(Array(name)) else { throw .notUTF8 }
                _ = try NodePath(key.text)
            } catch {
                throw SkipReason(error.detail)
            }
        }

        func json(of node: ImportedNode) throws(SkipReason) -> [UInt8] {
            let json = TransactionElement(importing: node).json
            guard json.count <= ImportLimits.nodeBytesMax else {
                throw SkipReason("its value of \(node.value?.count ?? 0) bytes is too large for a request")
            }
            return json
        }

        func check(_ node: ImportedNode) throws(SkipReason) {
            let levels = node.key.bytes.count { $0 == Key.separator }
            let sizes: [(Int, String, UInt64, Setting)] = [
                (node.value?.count ?? 0, "bytes in its value", valueBytesMax, .valueBytesMax),
                (node.key.bytes.count, "bytes in its path", pathBytesMax, .keyBytesMax),
                (levels, "levels in its path", levelsMax, .keyLevelsMax),
            ]
            for (count, unit, limit, setting) in sizes where count > limit {
                throw SkipReason("it has \(count) \(unit), more than the setting \(setting.name) (\(limit))")
            }
        }
    }
#endif
