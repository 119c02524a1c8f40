internal import CConcordOpenAPI

/// The description of the HTTP API that this build serves.
enum OpenAPIDocument {
    // Safe: the text is a constant that ends with a zero.
    static var bytes: [UInt8] { Array(unsafe String(cString: concord_openapi()).utf8) }
}
