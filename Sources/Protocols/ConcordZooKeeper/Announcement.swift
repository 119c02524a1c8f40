import ConcordModel

/// An event whose watches have fired, with the connections that have yet to hear of it.
struct Announcement {
    enum Kind: Int32 {
        case created = 1
        case deleted = 2
        case dataChanged = 3
        case childrenChanged = 4
    }

    let kind: Kind
    let key: Key
    let revision: Revision
    /// Only clients that may read under this ACL are told.
    let acl: ACL
    let isNative: Bool
    var watchers: ArraySlice<UInt64>
}
