// A program that links this module allocates with mimalloc, whose malloc and free take the place of the C library's.
// There is nothing to import.
