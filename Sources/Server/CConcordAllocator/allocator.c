// The manifest links the library. A C target needs one source file.
