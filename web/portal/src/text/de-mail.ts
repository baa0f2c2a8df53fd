// Texts for mails and forgotten passwords.
export const mail = {
  'mail.title': 'E-Mail',
  'mail.off': 'Keyraft sendet hier keine E-Mails. Ein Betreiber kann das mit den smtp-Einstellungen einschalten.',
  'mail.no_password':
    'Lassen Sie das Feld leer, wenn der Benutzer selbst wählen soll. Die nächste Seite bietet eine Einladung oder einen Link an.',
  'mail.verified': 'Die Adresse ist bestätigt',
  'mail.verified_help': 'Mit einer bestätigten Adresse kann sich der Benutzer anmelden. Links zum Zurücksetzen gehen dorthin.',
  'mail.no_address': 'Tragen Sie zuerst eine Adresse für diesen Benutzer ein.',
  'mail.invitation': 'Einladung senden',
  'mail.invitation_help': 'Dieser Benutzer hat noch kein Passwort. Mit einer Einladung an {address} wählt er eines.',
  'mail.verification': 'Bestätigungslink senden',
  'mail.verification_help':
    '{address} ist nicht bestätigt. Der Benutzer kann sich damit nicht anmelden und erhält keine Links und Hinweise.',
  'mail.password_reset': 'E-Mail zum Zurücksetzen senden',
  'mail.password_reset_help': '{address} ist bestätigt. Mit der E-Mail wählt der Benutzer ein neues Passwort.',
  'mail.sent': 'An {address} gesendet. Der Link gilt bis {time}.',
  'mail.forgotten': 'Vergessene Passwörter',
  'mail.forgotten_help': 'Benutzer, die sich nicht anmelden können, sehen diese Hilfe.',
  'mail.help_url': 'Link zur Hilfe (https: oder mailto:)',
  'mail.help_text': 'Hilfetext',
  'policy.disable_forgot_password': 'Kein eigenes Zurücksetzen per E-Mail',
  'policy.disable_forgot_password_help': 'Nur Administratoren können einen Link zum Zurücksetzen senden.',
}
