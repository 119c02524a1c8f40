package import ConcordState

extension MetricsText {
    package mutating func addBackups(_ backups: BackupHistory) {
        begin(.gauge, "concord_backup_timestamp_seconds", "When a member last sent a whole backup; 0 for never.")
        sample(backups.sentAt / 1000, [])
    }
}
