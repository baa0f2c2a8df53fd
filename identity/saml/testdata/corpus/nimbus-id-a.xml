<saml2:Assertion xmlns:saml2="urn:oasis:names:tc:SAML:2.0:assertion" ID="aOqma2QeCzCJJTlkFiZ-JQDIIE7OEPfdF3Jn1WrbPjQk" IssueInstant="2027-01-15T08:00:00.000Z" Version="2.0" xmlns:xsd="http://www.w3.org/2001/XMLSchema"><saml2:Issuer>https://idp.example</saml2:Issuer><ds:Signature xmlns:ds="http://www.w3.org/2000/09/xmldsig#">
<ds:SignedInfo>
<ds:CanonicalizationMethod Algorithm="http://www.w3.org/2001/10/xml-exc-c14n#"/>
<ds:SignatureMethod Algorithm="http://www.w3.org/2001/04/xmldsig-more#rsa-sha256"/>
<ds:Reference URI="#aOqma2QeCzCJJTlkFiZ-JQDIIE7OEPfdF3Jn1WrbPjQk">
<ds:Transforms>
<ds:Transform Algorithm="http://www.w3.org/2000/09/xmldsig#enveloped-signature"/>
<ds:Transform Algorithm="http://www.w3.org/2001/10/xml-exc-c14n#"><ec:InclusiveNamespaces xmlns:ec="http://www.w3.org/2001/10/xml-exc-c14n#" PrefixList="xsd"/></ds:Transform>
</ds:Transforms>
<ds:DigestMethod Algorithm="http://www.w3.org/2001/04/xmlenc#sha256"/>
<ds:DigestValue>G/LKuTwbsi1DFrTWoirz4cT2zYj7QIKHAoGH4eOg7+8=</ds:DigestValue>
</ds:Reference>
</ds:SignedInfo>
<ds:SignatureValue>
PtpeAMs/ad9FejcafrCcWzMfweE63U8z/pPOkdB9bco5k/LMx988tZ38HfG1lveAGtpQcPHlaOwS&#13;
nqtm8vR8/Tkct/zC8Gy16QXZZ9iQHW+9WN12ezWV9kyrICWX1UC5o5LMHRDnd+PDydWaDsRFXpvi&#13;
zyHOqbtqxlWfpFF2mSbljluzGJqzX2/4/jz3Q4ncgedSM05oOezBLwT1MOQ6o0gP1PFhUQX1sxYB&#13;
dgwIWYV3DmeI1LgMbE5EhSTiR1T+J2LZtu2/syxKHyYbrq40eFGwdJUnGCHwp0dCrX9a5VkUyP7h&#13;
Jlt3OQHY/UOKm1+LSkMDJK690AT0Sez6cOfj/w==
</ds:SignatureValue>
</ds:Signature><saml2:Subject><saml2:NameID>alice</saml2:NameID><saml2:SubjectConfirmation Method="urn:oasis:names:tc:SAML:2.0:cm:bearer"><saml2:SubjectConfirmationData NotOnOrAfter="2027-01-15T08:05:00.000Z" Recipient="https://id.example/oauth2/token"/></saml2:SubjectConfirmation></saml2:Subject><saml2:Conditions><saml2:AudienceRestriction><saml2:Audience>https://id.example/oauth2/token</saml2:Audience></saml2:AudienceRestriction></saml2:Conditions><saml2:AuthnStatement AuthnInstant="2027-01-15T08:00:00.000Z"><saml2:AuthnContext><saml2:AuthnContextClassRef>urn:acr</saml2:AuthnContextClassRef></saml2:AuthnContext></saml2:AuthnStatement><saml2:AttributeStatement><saml2:Attribute Name="name"><saml2:AttributeValue xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:type="xsd:string">Zoë &amp; &lt;Co&gt;</saml2:AttributeValue></saml2:Attribute></saml2:AttributeStatement></saml2:Assertion>