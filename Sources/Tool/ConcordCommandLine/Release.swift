/// The release that all programs of this build belong to.
package enum Release {
    package static let version = "0.6.0"
}
