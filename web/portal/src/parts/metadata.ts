const namespace = 'urn:oasis:names:tc:SAML:2.0:metadata'

/** extractEntity cuts one entity out of a federation's metadata, which is too large to send. Any other text stays as it is. */
export const extractEntity = (text: string, id: string) => {
  if (!text.includes('EntitiesDescriptor')) return text
  const entities = Array.from(
    new DOMParser().parseFromString(text.trim(), 'application/xml').getElementsByTagNameNS(namespace, 'EntityDescriptor'),
  )
  const [entity, twin] = entities.filter((e) => e.getAttribute('entityID') === id)
  if (!entity || twin || entities.length === 1) return text
  // The enclosing elements stay, because they hold validUntil.
  for (let e = entity; e.parentElement; e = e.parentElement) e.parentElement.replaceChildren(e)
  return new XMLSerializer().serializeToString(entity.ownerDocument.documentElement)
}
