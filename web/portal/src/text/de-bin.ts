// Texts for the bin.
export const bin = {
  'bin.title': 'Papierkorb',
  'bin.intro':
    'Ein gelöschter Eintrag bleibt hier 30 Tage. Er kommt deaktiviert zurück, damit Sie ihn prüfen können, bevor Sie ihn aktivieren.',
  'bin.link': 'Gelöschte Einträge zeigen',
  'bin.empty': 'Der Papierkorb ist leer.',
  'bin.created': 'erstellt am {time}',
  'bin.which': 'Diesen Eintrag hat {name} am {time} gelöscht.',
  'bin.kind': 'Art',
  'bin.kind.application': 'Anwendung',
  'bin.kind.client': 'Client',
  'bin.kind.user': 'Benutzer',
  'bin.kind.api': 'API',
  'bin.kind.key-manager': 'Key-Manager',
  'bin.kind.identity-provider': 'Identitätsanbieter',
  'bin.deleted_at': 'Gelöscht',
  'bin.deleted_by': 'Von',
  'bin.kept_until': 'Bleibt bis',
  'bin.until_purged': 'zum endgültigen Löschen',
  'bin.undelete': 'Wiederherstellen',
  'bin.undeleted': 'Der Eintrag ist zurück. Prüfen und aktivieren Sie ihn.',
  'bin.purge': 'Endgültig löschen',
  'bin.purge_help': 'Der Eintrag lässt sich danach nicht mehr wiederherstellen.',
  'bin.purge_manager_help':
    'Der Key-Manager lässt sich danach nicht mehr wiederherstellen. Wenn Sie seinen Server wieder hinzufügen, können dort widerrufene Tokens wieder gelten.',
  'bin.cannot_undo': 'Das lässt sich nicht rückgängig machen.',
  'bin.can_undo': 'Sie können den Eintrag aus dem Papierkorb zurückholen.',
}
