// Texts for MCP servers.
export const mcp = {
  'mcp.new': 'Connect an MCP server',
  'mcp.intro': 'Users sign in before an AI client can use the server. Each tool can require its own scope.',
  'mcp.server': 'MCP server',
  'mcp.address': 'Address',
  'mcp.address_help': 'The public URL that clients connect to. Tokens are valid only for this address.',
  'mcp.needs_open':
    'Most MCP clients register themselves, so they have no subscription. Only “open” admits them. Users must still sign in and consent.',
  'mcp.documents': 'Accept clients by document',
  'mcp.documents_help':
    'Newer MCP clients need this. The whole tenant then accepts clients from every host, and users must still consent to each. To allow only some hosts, use the page “Token policy”.',
  'mcp.open': 'Let clients register themselves',
  'mcp.open_help': 'Older MCP clients need this. It opens registration for the whole tenant. Users must still consent to each client.',
  'mcp.scopes_created': 'Missing scopes are created. Every allowed user can grant a new scope until you restrict it to a role.',
  'mcp.wide': 'Scopes for every request',
  'mcp.wide_help': 'Separate scopes with spaces. A token needs all of them.',
  'mcp.method': 'MCP method',
  'mcp.tool': 'Tool',
  'mcp.target': 'Prompt or URI',
  'mcp.any': 'all others',
  'mcp.further': 'Additional scopes',
  'mcp.add': 'Add a rule for a tool',
  'mcp.roles': 'Describe the scopes for the consent page, and restrict them to roles',
  'mcp.connect': 'Connect',
  'mcp.setup': 'Next steps',
  'mcp.setup_help':
    'Start the gateway, and send the requests for {address} to its port 8080. Replace port 3000 with the port of your MCP server.',
  'mcp.gateway': 'Start the gateway',
  'mcp.client': 'Configure the client',
  'mcp.own_proxy':
    'To use nginx or Envoy instead, see the page “MCP servers” of the manual. Your MCP server must then compare each request’s headers with its body.',
  'mcp.explain_help': 'If empty, only the scopes for every request apply.',
  'mcp.closed': 'Registration is closed, so MCP clients that register themselves cannot connect.',
  'mcp.closed_admin': 'Open it on the tab “Settings”, or give each one a client ID.',
  'mcp.closed_ask': 'Ask an administrator to open it, or for a client ID.',
}
