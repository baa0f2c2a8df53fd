// Texts for mails and forgotten passwords.
export const mail = {
  'mail.title': 'Mail',
  'mail.off': 'Keyraft sends no mail here. An operator can turn it on with the smtp settings.',
  'mail.no_address': 'Give this user an address first.',
  'mail.invitation': 'Send invitation',
  'mail.invitation_help': 'This user has no password yet. An invitation to {address} lets them choose one.',
  'mail.verification': 'Send verification link',
  'mail.verification_help': '{address} is not verified. The user cannot sign in with it, and gets no reset links or alerts.',
  'mail.password_reset': 'Send reset mail',
  'mail.password_reset_help': '{address} is verified. A reset mail lets the user choose a new password.',
  'mail.sent': 'Sent to {address}. The link works until {time}.',
  'mail.forgotten': 'Forgotten passwords',
  'mail.forgotten_help': 'Users who cannot sign in see this help.',
  'mail.help_url': 'Help link (https: or mailto:)',
  'mail.help_text': 'Help text',
  'policy.disable_forgot_password': 'No self-service reset by mail',
  'policy.disable_forgot_password_help': 'Only administrators can send a reset link.',
}
