// Texts for the quorum, backups, sign-ins in the audit log, and checks.
export const operations = {
  'quorum.title': 'Der nächste Ausfall stoppt alle Schreibvorgänge',
  'quorum.missing': 'Nur {answering} von {voters} stimmberechtigten Knoten antworten. Starten oder ersetzen Sie {missing}.',
  'quorum.two': 'Der Cluster hat nur 2 stimmberechtigte Knoten und braucht beide. Fügen Sie einen dritten hinzu.',
  'quorum.open': 'Knoten anzeigen',
  'cluster.contact_unknown': 'unbekannt',
  'cluster.snapshot_key': 'Zum Wiederherstellen auf anderen Maschinen brauchen Sie auch den Versiegelungsschlüssel des Clusters: den Schlüssel aus der Einstellung seal.key_file oder die Datei seal.key im Datenordner. Die Sicherung enthält ihn nicht. Bewahren Sie eine Kopie an einem anderen Ort auf.',
  'cluster.restore_safety': 'Der vorige Stand liegt als {file} im Datenordner des Knotens {node}.',
  'cluster.restore_foreign': 'Die Sicherung stammt aus einem anderen Cluster',
  'cluster.restore_foreign_help': 'Tragen Sie zuerst den Versiegelungsschlüssel jenes Clusters in die Schlüsseldatei jedes Knotens ein.',
  'audit.hide_logins': 'Anmeldungen ausblenden',
  'audit.through': 'über {client}',
  'audit.signed_in': 'angemeldet',
  'access.built_in': 'eingebaut',
  'access.tokens_stay': 'Bereits ausgestellte Access-Tokens bleiben bis zu ihrem Ablauf gültig.',
  'check.notes': 'Kein Schritt ist fehlgeschlagen, aber die Schritte mit ! sind ungeprüft oder brauchen Ihre Aufmerksamkeit.',
}
