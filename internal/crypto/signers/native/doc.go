// Package native is the body of the program keyraft-signer. It calls OpenSSL's libcrypto or a PKCS #11 module
// without cgo. Only that program may import it, because it makes a binary depend on the system's C library.
package native
