overlay: 1.0.0
info:
  title: What sdk/admin takes from docs/openapi.yaml
  version: '1'
actions:
  # JSONPath cannot match the key /admin/v1/..., so the other operations are removed by tag and by ID.
  - target: $.paths.*[?match(@.tags[0], '(OAuth|Login|Portal|Gateway|Operations|Applications|SCIM)') && @.operationId != 'listAPIKeys']
    remove: true
  - target: $.paths.*[?match(@.operationId, '(wso2.*|.*ChildAgent)')]
    remove: true
  - description: These event streams serve the portal.
    target: $.paths['/admin/v1/cluster/metrics', '/admin/v1/cluster/watch', '/admin/v1/cluster/passes']
    remove: true
  - description: Request has fields for the parameters that most operations share.
    target: $.paths.*.*.parameters[?match(@['$ref'], '.*/(IdempotencyKey|IfMatch|Consistency)')]
    remove: true
  - description: These change the type of the answer. A caller sets them in Request.Query, and decodes a DryRunResult.
    target: $.paths.*.*.parameters[?match(@['$ref'], '.*/(DryRun|ListAccessChanges)')]
    remove: true
  - description: An undeletion seldom needs it. A caller sets it in Request.Query.
    target: $.paths.*.*.parameters[?match(@['$ref'], '.*/BinEntry')]
    remove: true
  - description: A caller sets these in Request.Query too, so that the methods keep their signatures.
    target: $.paths.*.*.parameters[?match(@['$ref'], '.*/(DiscardDraft|GrantNewScopes|WithholdNewScopes|AskNewScopes)')]
    remove: true
  - target: $.paths.*.*.responses[?match(@['$ref'], '.*/AccessChanged')]
    remove: true
  - description: A merge patch has the same schema as the JSON body.
    target: $.paths.*.patch.requestBody.content['application/merge-patch+json']
    remove: true
  - description: The schema Checksum has the name of this operation.
    target: $.paths['/admin/v1/cluster/checksum'].get
    update: {operationId: getChecksum}

  - description: False and 0 must differ from a field that is left out.
    target: $.components.schemas..properties[?@.type == 'boolean' || @.type == 'integer']
    update: {x-go-type-skip-optional-pointer: false}
  - description: A revocation that found nothing differs from one that did not look.
    target: $.components.schemas.Found
    update: {x-go-type-skip-optional-pointer: false}
  - description: An empty user name must not select all users.
    target: $.paths['/admin/v1/users'].get.parameters[?@.name == 'username']
    update: {x-go-type-skip-optional-pointer: false}
  - description: The unions are as simple as "seconds or a duration".
    target: $.components.schemas..[?@.oneOf]
    update: {x-go-type: any}
  - description: Fields beside additional properties would need a runtime library.
    target: $.components.schemas.KeyManagerDiscovery
    update: {x-go-type: 'map[string]any'}
  - description: These query parameters are booleans, written as strings.
    target: $..[?@.enum[0] == 'true']
    update: {type: boolean}
  - description: A newer node may know more values, so they stay strings.
    target: $..enum
    remove: true

  # x-escape names the function that turns a parameter into a path segment.
  - target: $.components.parameters.RegistryName
    update: {x-escape: EscapeName}
  - target: $.components.parameters.ClientIdOrUrl
    update: {x-escape: escapeClientID}
  - target: $.paths['/admin/v1/users/{id}/consents/{client}'].delete.parameters[?@.name == 'client']
    update: {x-escape: escapeClientID}
