// Package gatewayform converts the records of the state to what gateways are sent: APIs, key managers, issuers, subscriptions,
// subscribers, API keys, and the events that carry them. A node that judges a call as a gateway would uses the same forms.
// Package httpapi/gatewayapi serves them, and internal/gateway/wire encodes them.
package gatewayform
