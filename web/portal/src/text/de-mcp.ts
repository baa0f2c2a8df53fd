// Texts for MCP servers.
export const mcp = {
  'mcp.new': 'MCP-Server anbinden',
  'mcp.intro': 'Benutzer melden sich an, bevor ein KI-Client den Server nutzen kann. Jedes Tool kann einen eigenen Scope verlangen.',
  'mcp.server': 'MCP-Server',
  'mcp.address': 'Adresse',
  'mcp.address_help': 'Die öffentliche URL, mit der sich Clients verbinden. Tokens gelten nur für diese Adresse.',
  'mcp.needs_open':
    'Die meisten MCP-Clients registrieren sich selbst und haben daher kein Abonnement. Nur „offen“ lässt sie zu. Benutzer müssen sich weiterhin anmelden und zustimmen.',
  'mcp.documents': 'Clients per Dokument annehmen',
  'mcp.documents_help':
    'Neuere MCP-Clients brauchen das. Der ganze Mandant nimmt dann Clients von jedem Host an, und Benutzer müssen weiterhin jedem zustimmen. Einzelne Hosts erlauben Sie auf der Seite „Token-Regeln“.',
  'mcp.open': 'Clients dürfen sich selbst registrieren',
  'mcp.open_help':
    'Ältere MCP-Clients brauchen das. Es öffnet die Registrierung für den ganzen Mandanten. Benutzer müssen weiterhin jedem Client zustimmen.',
  'mcp.scopes_created':
    'Fehlende Scopes werden angelegt. Jeder zugelassene Benutzer kann einen neuen Scope gewähren, bis Sie ihn an eine Rolle binden.',
  'mcp.wide': 'Scopes für jede Anfrage',
  'mcp.wide_help': 'Trennen Sie Scopes mit Leerzeichen. Ein Token braucht alle.',
  'mcp.method': 'MCP-Methode',
  'mcp.tool': 'Tool',
  'mcp.target': 'Prompt oder URI',
  'mcp.any': 'alle übrigen',
  'mcp.further': 'Weitere Scopes',
  'mcp.add': 'Regel für ein Tool hinzufügen',
  'mcp.roles': 'Scopes für die Zustimmungsseite beschreiben und an Rollen binden',
  'mcp.connect': 'Anbinden',
  'mcp.setup': 'Nächste Schritte',
  'mcp.setup_help':
    'Starten Sie das Gateway, und leiten Sie die Anfragen für {address} an seinen Port 8080. Ersetzen Sie Port 3000 durch den Port Ihres MCP-Servers.',
  'mcp.gateway': 'Gateway starten',
  'mcp.client': 'Client einrichten',
  'mcp.own_proxy':
    'Für nginx oder Envoy lesen Sie die Seite „MCP servers“ im Handbuch. Ihr MCP-Server muss dann die Header jeder Anfrage mit ihrem Inhalt vergleichen.',
  'mcp.explain_help': 'Ohne Angabe gelten nur die Scopes für jede Anfrage.',
  'mcp.closed': 'Die Registrierung ist geschlossen. MCP-Clients, die sich selbst registrieren, können sich nicht verbinden.',
  'mcp.closed_admin': 'Öffnen Sie sie im Reiter „Einstellungen“, oder geben Sie jedem eine Client-ID.',
  'mcp.closed_ask': 'Bitten Sie die Verwaltung, sie zu öffnen, oder um eine Client-ID.',
}
