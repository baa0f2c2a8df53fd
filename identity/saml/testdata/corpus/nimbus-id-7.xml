<saml2:Assertion xmlns:saml2="urn:oasis:names:tc:SAML:2.0:assertion" ID="7kUGiY6DYBpoF35uSZ7vTLq_2dnRHpYyAP6pQYJjbfKI" IssueInstant="2027-01-15T08:00:00.000Z" Version="2.0" xmlns:xsd="http://www.w3.org/2001/XMLSchema"><saml2:Issuer>https://idp.example</saml2:Issuer><ds:Signature xmlns:ds="http://www.w3.org/2000/09/xmldsig#">
<ds:SignedInfo>
<ds:CanonicalizationMethod Algorithm="http://www.w3.org/2001/10/xml-exc-c14n#"/>
<ds:SignatureMethod Algorithm="http://www.w3.org/2001/04/xmldsig-more#rsa-sha256"/>
<ds:Reference URI="#7kUGiY6DYBpoF35uSZ7vTLq_2dnRHpYyAP6pQYJjbfKI">
<ds:Transforms>
<ds:Transform Algorithm="http://www.w3.org/2000/09/xmldsig#enveloped-signature"/>
<ds:Transform Algorithm="http://www.w3.org/2001/10/xml-exc-c14n#"><ec:InclusiveNamespaces xmlns:ec="http://www.w3.org/2001/10/xml-exc-c14n#" PrefixList="xsd"/></ds:Transform>
</ds:Transforms>
<ds:DigestMethod Algorithm="http://www.w3.org/2001/04/xmlenc#sha256"/>
<ds:DigestValue>jfaAzbCqo0In2uKNW+/sDAOlwe1zM4hsbtNIyMZZpFo=</ds:DigestValue>
</ds:Reference>
</ds:SignedInfo>
<ds:SignatureValue>
O3/uhLa6l8iIu/atCsOYqr48EIOpo20nuJmfI5DKozem0pikmCnM2/nKMI3OJBhLui5UvEQtC8h+&#13;
7FjoPUMjHOQ4pTjyXscX5JNCjq+9WxLlKpme9oxMnCtPG65dNGT35EvAIt8c/C7snfS6vCaAGY8b&#13;
MXDdJP908HwYmXXCn9V3girCMEYLDOY3gg8Tm/D3Bcm0EE2xkI1BEdhIFSoYsdXG4tG5+KIc+IL/&#13;
hTmX0D6wlI7JB/O/BIGxpGqSJQurt1a5hUxuOe1L+yw5Gzs9akKq9HSsrokmAERHb28Jn+2iVkgZ&#13;
Z4zjW1if+A59fjr0506CwPE4C56NGpXC6t3aTQ==
</ds:SignatureValue>
</ds:Signature><saml2:Subject><saml2:NameID>alice</saml2:NameID><saml2:SubjectConfirmation Method="urn:oasis:names:tc:SAML:2.0:cm:bearer"><saml2:SubjectConfirmationData NotOnOrAfter="2027-01-15T08:05:00.000Z" Recipient="https://id.example/oauth2/token"/></saml2:SubjectConfirmation></saml2:Subject><saml2:Conditions><saml2:AudienceRestriction><saml2:Audience>https://id.example/oauth2/token</saml2:Audience></saml2:AudienceRestriction></saml2:Conditions><saml2:AuthnStatement AuthnInstant="2027-01-15T08:00:00.000Z"><saml2:AuthnContext><saml2:AuthnContextClassRef>urn:acr</saml2:AuthnContextClassRef></saml2:AuthnContext></saml2:AuthnStatement><saml2:AttributeStatement><saml2:Attribute Name="name"><saml2:AttributeValue xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:type="xsd:string">Zoë &amp; &lt;Co&gt;</saml2:AttributeValue></saml2:Attribute></saml2:AttributeStatement></saml2:Assertion>