package scim

// ServiceProviderConfig returns the features of the server at baseURL (RFC 7643 §5).
func ServiceProviderConfig(baseURL string) Object {
	supported := Object{"supported": true}
	return Object{
		"schemas": []string{corePrefix + "ServiceProviderConfig"},
		"patch":   supported, "etag": supported, "changePassword": supported,
		"filter": Object{"supported": true, "maxResults": maxCount},
		"bulk":   Object{"supported": false, "maxOperations": 0, "maxPayloadSize": 0},
		"sort":   Object{"supported": false},
		"authenticationSchemes": []Object{
			{"type": "oauthbearertoken", "name": "Bearer token", "description": "The token of a SCIM source", "primary": true},
		},
		"meta": Object{"resourceType": "ServiceProviderConfig", "location": baseURL + "/ServiceProviderConfig"},
	}
}

// ResourceTypes returns the resource types of the server at baseURL (RFC 7643 §6).
func ResourceTypes(baseURL string) (all []Object) {
	for _, k := range []*Kind{Users, Groups} {
		doc := Object{
			"schemas": []string{corePrefix + "ResourceType"}, "id": k.name, "name": k.name, "endpoint": k.Endpoint, "schema": k.core.urn,
			"meta": Object{"resourceType": "ResourceType", "location": baseURL + "/ResourceTypes/" + k.name},
		}
		if k == Users {
			doc["schemaExtensions"] = []Object{{"schema": enterpriseURN, "required": false}}
		}
		all = append(all, doc)
	}
	return all
}

// Schemas returns the schemas of the server at baseURL (RFC 7643 §7).
func Schemas(baseURL string) (all []Object) {
	for _, s := range []schema{userSchema, groupSchema, enterpriseSchema} {
		all = append(all, Object{
			"schemas": []string{corePrefix + "Schema"}, "id": s.urn, "name": s.name, "description": s.description,
			"attributes": describe(s.attributes),
			"meta":       Object{"resourceType": "Schema", "location": baseURL + "/Schemas/" + s.urn},
		})
	}
	return all
}
