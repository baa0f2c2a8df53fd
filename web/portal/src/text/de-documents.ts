// Texts for clients that a Client ID Metadata Document describes.
export const documents = {
  'documents.title': 'Clients per Dokument',
  'documents.policy': 'Client-Dokumente annehmen von',
  'documents.policy_help':
    'Ein solcher Client verwendet die URL seiner Beschreibung als Client-ID und braucht keine Registrierung. MCP-Clients arbeiten so. Wenn Sie einen Host entfernen, werden die Tokens seiner Clients widerrufen.',
  'documents.off': 'Niemandem',
  'documents.listed': 'Aufgeführten Hosts',
  'documents.all': 'Allen',
  'documents.hosts': 'Hosts',
  'documents.hosts_help': 'Ein Host pro Zeile, zum Beispiel app.example oder *.partner.example.',
  'documents.client':
    'Dieser Client stammt aus dem Dokument unter seiner ID. Das Dokument bestimmt Name, Redirect-URIs und Schlüssel. Deaktivieren Sie den Client, um ihn zu sperren. Ein gelöschter Client kommt zurück, sobald ein Benutzer wieder zustimmt.',
}
