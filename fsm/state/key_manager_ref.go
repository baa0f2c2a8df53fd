package state

// HasKeyManager reports whether the key manager that an API of the tenant refers to still exists. A later one with the
// same name does not count.
func (v *View) HasKeyManager(tenant string, ref *KeyManagerRef) bool {
	m := v.KeyManager(tenant, ref.GetName())
	return ref.GetId() == 0 || m != nil && m.GetId() == ref.GetId()
}
