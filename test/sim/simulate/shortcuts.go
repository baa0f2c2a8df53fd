package main

// addShortcuts removes costs that would take more than a third of the simulation's time and test nothing.
func (o overlay) addShortcuts(root string) error {
	return o.apply(root, []edit{
		// A node verifies each peer's certificate chain every second. The signatures need only one check.
		{"cluster/transport/tls.go", "leaf.Verify(x509.VerifyOptions{", "verifyOnce(leaf, x509.VerifyOptions{"},
		// Nodes connect again after most faults. P-256 is the cheapest key exchange.
		{"cluster/transport/tls.go", "SessionTicketsDisabled: true,", "SessionTicketsDisabled: true, CurvePreferences: []tls.CurveID{tls.CurveP256},"},
		{file: "cluster/transport/verify_once.go", new: `package transport
import ("crypto/x509"; "sync")
var verified sync.Map
func verifyOnce(leaf *x509.Certificate, o x509.VerifyOptions) (any, error) {
	key := [3]any{string(leaf.Raw), o.KeyUsages[0], o.CurrentTime.Unix() / 3600}
	if _, ok := verified.Load(key); ok && o.CurrentTime.After(leaf.NotBefore) && o.CurrentTime.Before(leaf.NotAfter) {
		return nil, nil
	}
	_, err := leaf.Verify(o)
	if err == nil {
		verified.Store(key, true)
	}
	return nil, err
}
`},
	})
}
