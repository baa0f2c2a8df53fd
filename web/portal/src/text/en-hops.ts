// Texts for the hops of a client.
export const hops = {
  'hops.title': 'Hops',
  'hops.intro':
    "A hop lets this service exchange its caller's token for one with a scope of the next API. Gateways then pass it that token.",
  'hops.empty': 'No hop yet.',
  'hops.new': 'Allow a hop',
  'hops.from': "Caller's scope",
  'hops.from_help': 'The incoming token must have it.',
  'hops.to': 'Next scope',
  'hops.to_help': 'The new token gets it, if its user has the roles.',
  'hops.from_api': 'API of this service',
  'hops.to_api': 'Next API',
  'hops.api_help': 'Needed only if several APIs use the scope.',
  'hops.remove': 'Remove',
  'hops.remove_help': 'This revokes the tokens that came by the hop, and all that were exchanged from them.',
}
