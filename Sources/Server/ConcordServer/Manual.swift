internal import CConcordManual

/// The parts of its own manual that this build serves.
enum Manual {
    // Safe: the text is a constant that ends with a zero.
    static var openAPI: [UInt8] { Array(unsafe String(cString: concord_openapi()).utf8) }

    /// The pages that the doctor's advice names, by their URL's path.
    static var pages: [[UInt8]: [UInt8]] {
        var pages: [[UInt8]: [UInt8]] = [:]
        for index in 0..<concord_pages_count() {
            // Safe: the index is within the table, whose texts are constants that end with a zero.
            let page = unsafe concord_page_at(index)
            let path = unsafe String(cString: page.path)
            let text = unsafe String(cString: page.text)
            pages[Array(path.utf8)] = Array(text.utf8)
        }
        return pages
    }
}
