<saml2:Assertion xmlns:saml2="urn:oasis:names:tc:SAML:2.0:assertion" ID="--ptpcEydRo3rJX0RYar5jHKMUle7cwwURcwHHjnyF1M" IssueInstant="2027-01-15T08:00:00.000Z" Version="2.0" xmlns:xsd="http://www.w3.org/2001/XMLSchema"><saml2:Issuer>https://idp.example</saml2:Issuer><ds:Signature xmlns:ds="http://www.w3.org/2000/09/xmldsig#">
<ds:SignedInfo>
<ds:CanonicalizationMethod Algorithm="http://www.w3.org/2001/10/xml-exc-c14n#"/>
<ds:SignatureMethod Algorithm="http://www.w3.org/2001/04/xmldsig-more#rsa-sha256"/>
<ds:Reference URI="#--ptpcEydRo3rJX0RYar5jHKMUle7cwwURcwHHjnyF1M">
<ds:Transforms>
<ds:Transform Algorithm="http://www.w3.org/2000/09/xmldsig#enveloped-signature"/>
<ds:Transform Algorithm="http://www.w3.org/2001/10/xml-exc-c14n#"><ec:InclusiveNamespaces xmlns:ec="http://www.w3.org/2001/10/xml-exc-c14n#" PrefixList="xsd"/></ds:Transform>
</ds:Transforms>
<ds:DigestMethod Algorithm="http://www.w3.org/2001/04/xmlenc#sha256"/>
<ds:DigestValue>n1ZzRhPOghk63DX98QXPtkdBZHf5Pzv3eJi5ZAwKsVQ=</ds:DigestValue>
</ds:Reference>
</ds:SignedInfo>
<ds:SignatureValue>
eOdlPMZwz0Ra2WsEan0bQy+2xh0V6miVQoNatt5uoUnija0oghCSvNxS8sjArRN3jqUPWt2Ef7eh&#13;
QTcVNg8F97HJ1v7tvtvVR6jzWQ3N94/Niwy9TEBCXeZrRN4foAlNr4McoE18/BjI7U2G3p6OHdCH&#13;
7sxzPsWltiHyqxkD6lkj0RFfTlyylADKD1Eix3Bgtr4Pn/+ynWpDaP315VwUg1/uJp73hSpIbcWC&#13;
hG7S3un9LAsZXuQLG6sbT5TwuBee2cV34tfMaHqWjToxwn1gb/YcO+Q7QaEQ6v8WPyXp4TzuDiEA&#13;
Mcu/VeCVQf6xHoMLC/F+c4Mh/D7v9QYg6Dk2yQ==
</ds:SignatureValue>
</ds:Signature><saml2:Subject><saml2:NameID>alice</saml2:NameID><saml2:SubjectConfirmation Method="urn:oasis:names:tc:SAML:2.0:cm:bearer"><saml2:SubjectConfirmationData NotOnOrAfter="2027-01-15T08:05:00.000Z" Recipient="https://id.example/oauth2/token"/></saml2:SubjectConfirmation></saml2:Subject><saml2:Conditions><saml2:AudienceRestriction><saml2:Audience>https://id.example/oauth2/token</saml2:Audience></saml2:AudienceRestriction></saml2:Conditions><saml2:AuthnStatement AuthnInstant="2027-01-15T08:00:00.000Z"><saml2:AuthnContext><saml2:AuthnContextClassRef>urn:acr</saml2:AuthnContextClassRef></saml2:AuthnContext></saml2:AuthnStatement><saml2:AttributeStatement><saml2:Attribute Name="name"><saml2:AttributeValue xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:type="xsd:string">Zoë &amp; &lt;Co&gt;</saml2:AttributeValue></saml2:Attribute></saml2:AttributeStatement></saml2:Assertion>