// Texts for clients that a Client ID Metadata Document describes.
export const documents = {
  'documents.title': 'Clients by document',
  'documents.policy': 'Accept client documents from',
  'documents.policy_help':
    'Such a client uses the URL of its description as its client ID, and needs no registration. MCP clients work this way. Removing a host revokes the tokens of its clients.',
  'documents.off': 'Nobody',
  'documents.listed': 'Listed hosts',
  'documents.all': 'Everybody',
  'documents.hosts': 'Hosts',
  'documents.hosts_help': 'One host on each line, such as app.example or *.partner.example.',
  'documents.client':
    'This client comes from the document at its ID. The document decides its name, redirect URIs and keys. To block the client, disable it. A deleted client comes back when a user consents again.',
}
