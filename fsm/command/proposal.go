package command

import "time"

// BriefResultTTL is how long the result of a command with Envelope.Brief is stored. It exceeds the longest
// write timeout, which limits the retries of one proposal.
const BriefResultTTL = 5 * time.Minute

// EncodeProposal serializes c so that a retry with the same key gets the result of the first try.
// fromCaller says that the key came with the request. The result is then always stored, because the caller
// may repeat the request.
func EncodeProposal(c Command, idem Idempotency, fromCaller bool) ([]byte, error) {
	remember := fromCaller || StoresResult(c)
	envelope, err := Encode(c, idem.Key, idem.Body, remember)
	if err != nil {
		return nil, err
	}
	if !remember && ClassOf(c).Result == ResultStorage_STORED_BRIEFLY {
		envelope[3] = flagRemember | flagBrief
	}
	return envelope, nil
}

// Use returns the part of c that uses up its one-time value.
func (c *Redeem) Use() *Consume {
	return &Consume{
		Tenant: c.GetAuthorization().GetTenant(), ValueKind: c.GetValueKind(), Id: c.GetValueId(), ExpiresAt: c.GetValueExpiresAt(),
	}
}
