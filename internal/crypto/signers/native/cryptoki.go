//go:build (linux || darwin) && (amd64 || arm64)

package native

import (
	"encoding/binary"
	"fmt"
	"runtime"
	"unsafe"

	"github.com/ebitengine/purego"
)

// This file holds the part of the C interface of PKCS #11 that the signer uses. Names and numbers are those of
// the OASIS standard. CK_ULONG has the size of a pointer on the supported systems.

// function is a position in CK_FUNCTION_LIST.
type function int

const (
	cInitialize        function = 0
	cFinalize          function = 1
	cGetSlotList       function = 4
	cGetTokenInfo      function = 6
	cGetMechanismList  function = 7
	cOpenSession       function = 12
	cGetSessionInfo    function = 15
	cLogin             function = 18
	cDestroyObject     function = 22
	cGetAttributeValue function = 24
	cFindObjectsInit   function = 26
	cFindObjects       function = 27
	cFindObjectsFinal  function = 28
	cSignInit          function = 42
	cSign              function = 43
	cGenerateKeyPair   function = 59
)

const (
	ckfOSLockingOK     = 0x2
	ckfRWSession       = 0x2
	ckfSerialSession   = 0x4
	ckuUser            = 1
	cksRWUserFunctions = 3
	ckoPrivateKey      = 3
	ckgMGF1SHA256      = 2

	ckaClass          = 0x000
	ckaToken          = 0x001
	ckaPrivate        = 0x002
	ckaLabel          = 0x003
	ckaID             = 0x102
	ckaSensitive      = 0x103
	ckaEncrypt        = 0x104
	ckaDecrypt        = 0x105
	ckaWrap           = 0x106
	ckaUnwrap         = 0x107
	ckaSign           = 0x108
	ckaVerify         = 0x10a
	ckaModulus        = 0x120
	ckaModulusBits    = 0x121
	ckaPublicExponent = 0x122
	ckaExtractable    = 0x162
	ckaECParams       = 0x180
	ckaECPoint        = 0x181

	ckmRSAKeyPairGen     = 0x0000
	ckmRSAPKCS           = 0x0001
	ckmRSAPKCSPSS        = 0x000d
	ckmSHA256            = 0x0250
	ckmECKeyPairGen      = 0x1040
	ckmECDSA             = 0x1041
	ckmEdwardsKeyPairGen = 0x1055
	ckmEdDSA             = 0x1057
)

// returnValue is a CK_RV other than CKR_OK.
type returnValue uintptr

const (
	ckrGeneralError        returnValue = 0x005
	ckrDeviceError         returnValue = 0x030
	ckrDeviceMemory        returnValue = 0x031
	ckrDeviceRemoved       returnValue = 0x032
	ckrKeyHandleInvalid    returnValue = 0x060
	ckrMechanismInvalid    returnValue = 0x070
	ckrObjectHandleInvalid returnValue = 0x082
	ckrOperationActive     returnValue = 0x090
	ckrPINIncorrect        returnValue = 0x0a0
	ckrPINInvalid          returnValue = 0x0a1
	ckrPINLenRange         returnValue = 0x0a2
	ckrPINExpired          returnValue = 0x0a3
	ckrPINLocked           returnValue = 0x0a4
	ckrSessionCount        returnValue = 0x0b1
	ckrSessionInvalid      returnValue = 0x0b3
	ckrTokenNotPresent     returnValue = 0x0e0
	ckrAlreadyLoggedIn     returnValue = 0x100
	ckrNotLoggedIn         returnValue = 0x101
)

var returnValueNames = map[returnValue]string{
	ckrGeneralError: "CKR_GENERAL_ERROR", ckrDeviceError: "CKR_DEVICE_ERROR", ckrDeviceMemory: "CKR_DEVICE_MEMORY",
	ckrDeviceRemoved: "CKR_DEVICE_REMOVED", ckrKeyHandleInvalid: "CKR_KEY_HANDLE_INVALID", ckrMechanismInvalid: "CKR_MECHANISM_INVALID",
	ckrObjectHandleInvalid: "CKR_OBJECT_HANDLE_INVALID", ckrOperationActive: "CKR_OPERATION_ACTIVE", ckrPINIncorrect: "CKR_PIN_INCORRECT",
	ckrPINInvalid: "CKR_PIN_INVALID", ckrPINLenRange: "CKR_PIN_LEN_RANGE", ckrPINExpired: "CKR_PIN_EXPIRED", ckrPINLocked: "CKR_PIN_LOCKED",
	ckrSessionCount: "CKR_SESSION_COUNT", ckrSessionInvalid: "CKR_SESSION_HANDLE_INVALID", ckrTokenNotPresent: "CKR_TOKEN_NOT_PRESENT",
	ckrNotLoggedIn: "CKR_USER_NOT_LOGGED_IN",
}

// Error returns the standard's name for the value, or its number.
func (r returnValue) Error() string {
	if name, ok := returnValueNames[r]; ok {
		return name
	}
	return fmt.Sprintf("CK_RV %#x", uintptr(r))
}

// module is CK_FUNCTION_LIST.
type module struct {
	_         [2]byte // version
	functions [cGenerateKeyPair + 1]uintptr
}

// openModule loads a PKCS #11 module and initializes it for use by several threads.
func openModule(path string) (*module, error) {
	handle, err := purego.Dlopen(path, purego.RTLD_NOW|purego.RTLD_LOCAL)
	if err != nil {
		return nil, fmt.Errorf("load the module: %w", err)
	}
	getFunctions, err := purego.Dlsym(handle, "C_GetFunctionList")
	if err != nil {
		return nil, fmt.Errorf("the library is no PKCS #11 module: %w", err)
	}
	var m *module
	if result := call(getFunctions, uintptr(unsafe.Pointer(&m))); result != 0 || m == nil {
		return nil, fmt.Errorf("get the module's functions: %w", returnValue(result))
	}
	args := [6]uintptr{4: ckfOSLockingOK} // CK_C_INITIALIZE_ARGS
	if err := m.call(cInitialize, uintptr(unsafe.Pointer(&args))); err != nil {
		return nil, fmt.Errorf("initialize the module: %w", err)
	}
	return m, nil
}

// call calls a function of the module. Its error is a returnValue.
//
//go:uintptrescapes
func (m *module) call(f function, args ...uintptr) error {
	if result := call(m.functions[f], args...); result != 0 {
		return returnValue(result)
	}
	return nil
}

// field is CK_ATTRIBUTE or CK_MECHANISM, which have the same layout.
type field struct{ kind, address, size uintptr }

func newField(pins *runtime.Pinner, kind uintptr, value []byte) field {
	return field{kind, pinBytes(pins, value), uintptr(len(value))}
}

// template holds attribute values by type.
type template map[uintptr][]byte

// toFields returns the template as an array of CK_ATTRIBUTE, which is valid until pins.Unpin.
func (t template) toFields(pins *runtime.Pinner) []field {
	fields := make([]field, 0, len(t))
	for kind, value := range t {
		fields = append(fields, newField(pins, kind, value))
	}
	return fields
}

// encodeNumbers returns the numbers as consecutive CK_ULONG values.
func encodeNumbers(numbers ...uint64) (out []byte) {
	for _, n := range numbers {
		out = binary.NativeEndian.AppendUint64(out, n)
	}
	return out
}
