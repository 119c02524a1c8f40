import ConcordDrivers
import ConcordLinux
import ConcordRaft
import ConcordStorage
import Foundation
import Testing

@Suite struct FileDiskTests {
    @Test func `a data directory keeps its contents when it is reopened`() throws {
        try withScratchDirectory { path in
            let id = MemberID(7)
            let entries = [Entry(index: LogIndex(1), term: Term(2), clock: 3, kind: .noop, payload: [1, 2, 3])]
            var first = try DataDirectory.open(FileDisk(path: path), newMember: id, name: "a", segmentBytes: 1 << 16)
            #expect(first.member.record.boot == 1)
            let state = HardState(term: Term(2), votedFor: id)
            try first.log.write([LogWrite(sequence: WriteSequence(1), hardState: state, entries: entries)])

            let second = try DataDirectory.open(
                FileDisk(path: path), newMember: MemberID(8), name: "b", segmentBytes: 1 << 16)
            #expect(second.member.record.id == id)
            #expect(second.member.record.name == "a")
            #expect(second.member.record.boot == 2)
            #expect(second.recovered.hardState == state)
            #expect(second.recovered.entries == entries)
        }
    }

    @Test func `writes past the page cache and through it replace each other`() throws {
        try withScratchDirectory { path in
            var disk = try FileDisk(path: path)
            let file = try disk.open("x", creating: true)
            var expected = [UInt8](repeating: 0, count: 5 << 18)
            try disk.write(zeros: expected.count, to: file, at: 0)
            let writes = [(0, 8192), (4096, 1 << 16), (1 << 16, 8192), (8192, 9 << 17), (7, 1 << 16), (4096, 20_001)]
            for (offset, count) in writes {
                var bytes = (0..<251).map { UInt8(truncatingIfNeeded: $0 + offset / 7) }
                while bytes.count < count { bytes += bytes.prefix(count - bytes.count) }
                try disk.write(bytes, to: file, at: offset)
                expected.replaceSubrange(offset..<offset + count, with: bytes)
                #expect(try Data(disk.read(file, at: 0, count: 1 << 30)) == Data(expected))
            }
            try disk.write(zeros: 5, to: file, at: 9)
            expected.replaceSubrange(9..<14, with: [0, 0, 0, 0, 0])
            disk.close(file)
            let reopened = try disk.open("x", creating: false)
            #expect(try Data(disk.read(reopened, at: 0, count: 1 << 30)) == Data(expected))
        }
    }

    @Test func `snapshots persist and the log entries they cover are released`() throws {
        try withScratchDirectory { path in
            let disk = try FileDisk(path: path)
            var opened = try DataDirectory.open(disk, newMember: MemberID(7), name: "a", segmentBytes: 1 << 13)
            var positions: [LogPosition] = []
            for index: UInt64 in 1...9 {
                let entry = Entry(index: LogIndex(index), term: Term(1), clock: index, kind: .commands, payload: [7])
                let state = HardState(term: Term(1), votedFor: nil)
                try opened.log.write([LogWrite(sequence: WriteSequence(index), hardState: state, entries: [entry])])
                positions.append(LogPosition(index: entry.index, term: entry.term, clock: entry.clock))
            }
            let pieces = [[UInt8](repeating: 1, count: 3 << 20), [2], [UInt8](repeating: 3, count: 2 << 20)]
            let configuration = Configuration(members: [])
            let base = SnapshotMetadata(position: positions[4], configuration: configuration)
            var writer = try SnapshotWriter(SnapshotHeader(cluster: ClusterID(5), base: base), on: disk)
            for piece in pieces { try writer.append(piece) }
            let written = try writer.finish()
            opened.snapshots.add(written)
            try opened.log.release(upTo: LogIndex(5))

            opened = try DataDirectory.open(disk, newMember: MemberID(8), name: "b", segmentBytes: 1 << 13)
            #expect(opened.snapshot == written && opened.recovered.notes.isEmpty)
            #expect(opened.recovered.released == positions[4])
            #expect(opened.recovered.entries.map(\.index.rawValue) == [6, 7, 8, 9])

            // Receive the same snapshot as if another member had sent it.
            var reader = try SnapshotReader(written, on: disk)
            var receiver = try SnapshotReceiver(written.identity, on: disk)
            while receiver.received < written.identity.bytes {
                try receiver.append(try reader.bytes(at: receiver.received, count: 1_000_000))
            }
            #expect(try receiver.finish(cluster: ClusterID(5)) == written)
            for piece in pieces { #expect(try reader.next() == piece) }
            #expect(try reader.next() == nil)
            reader.close()
        }
    }

    @Test func `a missing file is reported as not found`() throws {
        try withScratchDirectory { path in
            var disk = try FileDisk(path: path)
            #expect {
                _ = try disk.open("member", creating: false)
            } throws: { error in
                (error as? DiskError)?.kind == .notFound
            }
            #expect {
                _ = try disk.open("no/such", creating: true)
            } throws: { error in
                (error as? DiskError)?.kind == .notFound
            }
            #expect {
                _ = try FileDisk(path: path + "/missing")
            } throws: { error in
                (error as? DiskError)?.operation.contains("missing") == true
            }
        }
    }

    @Test func `a read stops at the end of the file however many bytes are requested`() throws {
        try withScratchDirectory { path in
            var disk = try FileDisk(path: path)
            let file = try disk.open("x", creating: true)
            try disk.write([1, 2, 3], to: file, at: 0)
            #expect(try disk.read(file, at: 1, count: 1 << 40) == [2, 3])
            #expect(try disk.read(file, at: 100, count: 1 << 40) == [])
            disk.close(file)
            let other = try disk.open("y", creating: true)
            #expect(other == file, "a closed file's number is used again")
            #expect(try disk.size(of: other) == 0)
            try disk.rename("x", to: "y")
            try disk.remove("y")
            #expect(try disk.list() == [])
        }
    }

    @Test func `full segments are closed even while a copy of the directory exists`() throws {
        try withScratchDirectory { path in
            let original = try DataDirectory.open(
                FileDisk(path: path), newMember: MemberID(7), name: "a", segmentBytes: 1 << 13)
            var copy = original
            for index: UInt64 in 1...4 {
                let entry = Entry(index: LogIndex(index), term: Term(1), clock: index, kind: .commands, payload: [7])
                let state = HardState(term: Term(1), votedFor: nil)
                try copy.log.write([LogWrite(sequence: WriteSequence(index), hardState: state, entries: [entry])])
            }
            let segments = try Directory("/proc/self/fd").list()
                .compactMap { try? FileManager.default.destinationOfSymbolicLink(atPath: "/proc/self/fd/\($0)") }
                .filter { $0.contains("\(path)/log-") }
            #expect(segments.count == 1 && !segments[0].hasSuffix("log-0000000000000001"), "\(segments)")
            withExtendedLifetime((original, copy)) {}
        }
    }
}
