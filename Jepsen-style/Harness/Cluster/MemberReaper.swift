import Foundation

/// A helper process that kills the members and client processes if the harness itself is killed.
///
/// It reads from a pipe that only the harness keeps open. Each member writes its process ID to the pipe before it execs
/// the server, so no member is missed, whenever the harness dies. The processes of jobs are found by a variable.
final class MemberReaper: Sendable {
    /// The script ignores terminal signals and detects the harness's exit by the pipe closing.
    private static let script = """
        trap '' HUP INT TERM
        members=
        while read -r member; do members="$members $member"; done
        for member in $members; do
            grep -qF -e "${1%/}/" "/proc/$member/cmdline" "/proc/$member/environ" 2>/dev/null || continue
            kill -KILL "$member"
            rm -f "/dev/shm/faketime_shm_$member" "/dev/shm/sem.faketime_sem_$member"
        done
        for scan in 1 2 3; do
            for file in $(grep -lsF -e "\(MarkedProcess.marker)=${1%/}/" /proc/[0-9]*/environ); do
                file=${file%/environ}
                kill -KILL "${file#/proc/}"
            done
            sleep 0.1
        done
        """

    private let pipe = Pipe()

    /// - Parameter directory: appears in every member's command line or environment, which lets the reaper detect
    ///   reused process IDs.
    init(directory: String) throws {
        let process = Process()
        process.executableURL = URL(fileURLWithPath: "/bin/sh")
        process.arguments = ["-c", MemberReaper.script, "reaper", directory]
        process.standardInput = pipe
        process.standardOutput = FileHandle.nullDevice
        process.standardError = FileHandle.nullDevice
        try process.runAlone()
    }

    /// Configures `process` as a shell that registers with the reaper and then execs `program`, sending output to
    /// `log`.
    ///
    /// `MemberClock` needs the shell too. libfaketime sets a variable in the first program that loads it. This moves
    /// the environment block, which a Swift program uses to locate its arguments.
    func prepare(_ process: Process, _ program: String, _ arguments: [String], log: FileHandle) {
        process.executableURL = URL(fileURLWithPath: "/bin/sh")
        process.arguments = ["-c", "echo $$ && exec \"$@\" >&2", "member", program] + arguments
        process.standardInput = FileHandle.nullDevice
        process.standardOutput = pipe.fileHandleForWriting
        process.standardError = log
    }
}
