// Texts for the hops of a client.
export const hops = {
  'hops.title': 'Weitergaben',
  'hops.intro':
    'Mit einer Weitergabe tauscht dieser Dienst das Token seines Aufrufers gegen eines mit einem Scope der nächsten API. Gateways reichen ihm das Token dann durch.',
  'hops.empty': 'Noch keine Weitergabe.',
  'hops.new': 'Weitergabe erlauben',
  'hops.from': 'Scope des Aufrufers',
  'hops.from_help': 'Das eingehende Token muss ihn haben.',
  'hops.to': 'Nächster Scope',
  'hops.to_help': 'Das neue Token erhält ihn, wenn sein Benutzer die Rollen hat.',
  'hops.from_api': 'API dieses Dienstes',
  'hops.to_api': 'Nächste API',
  'hops.api_help': 'Nur nötig, wenn mehrere APIs den Scope verwenden.',
  'hops.remove': 'Entfernen',
  'hops.remove_help': 'Das widerruft die Tokens aus dieser Weitergabe und alle, die aus ihnen getauscht wurden.',
}
