internal import ConcordAPI
internal import ConcordBytes
internal import ConcordModel

// JSON output for callers and for changes to tokens and roles. Digests are left out.

extension LogDump {
    static func write(_ principal: Principal, into writer: inout ByteWriter) {
        guard principal.kind != .anonymous else { return }
        writeText("caller", [UInt8]("\(principal.kind)".utf8), into: &writer)
        if !principal.name.isEmpty { writeText("caller_name", Array(principal.name), into: &writer) }
    }

    static func write(_ operation: SightingOperation, into writer: inout ByteWriter) {
        switch operation {
        case .ofMember(let shown, let hasSentBackup):
            writer.writeRaw(",\"operation\":\"note_sightings\"")
            writeNumber("tokens_shown", UInt64(shown.count), into: &writer)
            if hasSentBackup { writer.writeRaw(",\"backup_sent\":true") }
        case .backupJob(let failure, let period):
            writer.writeRaw(",\"operation\":\"report_backup\"")
            writeText("failure", Array(failure.utf8), into: &writer)
            writeNumber("period_ms", period, into: &writer)
        }
    }

    static func write(_ operation: MoveOperation, into writer: inout ByteWriter) {
        writer.writeRaw(",\"operation\":\"report_move\"")
        writeText("id", Array(operation.move.name.utf8), into: &writer)
        writeText("stage", Array("\(operation.move.stage)".utf8), into: &writer)
        writeNumber("position", operation.move.position, into: &writer)
    }

    static func write(_ operation: AccessOperation, into writer: inout ByteWriter) {
        let (name, id): (String, [UInt8]?) =
            switch operation {
            case .initialize(let id, _, let start): (start == .reset ? "reset_access" : "initialize_access", id)
            case .setRole(let role): ("set_role", role.name)
            case .deleteRole(let name): ("delete_role", name)
            case .createToken(let id, _, _): ("create_token", id)
            case .updateToken(let id, _): ("update_token", id)
            case .rotateToken(let id, _, _): ("rotate_token", id)
            case .revokeToken(let id): ("revoke_token", id)
            case .login(.setRule(let rule)): ("set_login_rule", rule.name)
            case .login(.deleteRule(let name)): ("delete_login_rule", name)
            case .login(.learnKeys): ("learn_login_keys", nil)
            case .login(.admit(let admission)): ("log_in", admission.id)
            case .expire: ("expire_tokens", nil)
            case .observeTime: ("observe_time", nil)
            }
        writeText("operation", [UInt8](name.utf8), into: &writer)
        if let id { writeText("id", id, into: &writer) }
    }
}
