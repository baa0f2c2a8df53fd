<?xml version="1.0" encoding="UTF-8"?><Response xmlns="urn:oasis:names:tc:SAML:2.0:protocol" xmlns:saml="urn:oasis:names:tc:SAML:2.0:assertion" xmlns:xs="http://www.w3.org/2001/XMLSchema" xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" ID="_response" IssueInstant="2027-01-15T08:00:00Z" Version="2.0">
  <saml:Issuer>https://idp.example</saml:Issuer>
  <Status><StatusCode Value="urn:oasis:names:tc:SAML:2.0:status:Success"/></Status>
  <saml:Assertion ID="_assertion" IssueInstant="2027-01-15T08:00:00.123Z" Version="2.0">
    <saml:Issuer>https://idp.example</saml:Issuer><ds:Signature xmlns:ds="http://www.w3.org/2000/09/xmldsig#"><ds:SignedInfo><ds:CanonicalizationMethod Algorithm="http://www.w3.org/2001/10/xml-exc-c14n#"/><ds:SignatureMethod Algorithm="http://www.w3.org/2001/04/xmldsig-more#rsa-sha256"/><ds:Reference URI="#_assertion"><ds:Transforms><ds:Transform Algorithm="http://www.w3.org/2000/09/xmldsig#enveloped-signature"/><ds:Transform Algorithm="http://www.w3.org/2001/10/xml-exc-c14n#"><ec:InclusiveNamespaces xmlns:ec="http://www.w3.org/2001/10/xml-exc-c14n#" PrefixList="#default saml xs unknown"/></ds:Transform></ds:Transforms><ds:DigestMethod Algorithm="http://www.w3.org/2001/04/xmlenc#sha256"/><ds:DigestValue>bX+c64kMw8OTlpJDHN2hZKQl6o9KMAnO3qJjtqkQL3w=</ds:DigestValue></ds:Reference></ds:SignedInfo><ds:SignatureValue>lRRaBKJfDpHBt4tvzB1Qxr2Xa5SWHilNXTSUhd7Zg5uX2Ltcao/0AX5bWTkckNZiCV+bWc09dCdg&#13;
1Mlq/UJgCc7ZXLV0dZCO8F8ICvWL+1khwK+iQCLjGFgShJzS9ePlr/QOaGZoh5lWzaZaZhSce4v1&#13;
DZCfd2OPrZfz9LdXtVnqSf6G8PglljHaw/m3TVw+zxFN9g0mJEwRCKLdzjQO5IINDMZKIyZNqnlE&#13;
r7ZDLe3W3TzSCA/Q4U6LllbtbDNEtc/uxpUgdoovkj4yRb4Qgq8oHrA4j7gsa2mtWfSVLeKi4vU7&#13;
X8fPlhagW3LOBYS57pw93wQ2Wp3cu5mE8dgVOA==</ds:SignatureValue></ds:Signature>
    <saml:Subject>
      <saml:NameID>alice</saml:NameID>
      <saml:SubjectConfirmation Method="urn:oasis:names:tc:SAML:2.0:cm:bearer">
        <saml:SubjectConfirmationData NotOnOrAfter="2027-01-15T08:05:00Z" Recipient="https://id.example/oauth2/token"/>
      </saml:SubjectConfirmation>
    </saml:Subject>
    <saml:Conditions><saml:AudienceRestriction><saml:Audience>https://id.example</saml:Audience></saml:AudienceRestriction></saml:Conditions>
    <saml:AttributeStatement>
      <saml:Attribute xmlns:a="urn:z" xmlns:z="urn:a" Name="name" a:first="&quot;&#9;&lt;" z:last="1">
        <saml:AttributeValue xml:lang="de" xsi:type="xs:string">Zoë &amp; &lt;Co&gt;</saml:AttributeValue>
      </saml:Attribute>
      <saml:Attribute Name="address">
        <saml:AttributeValue><street xmlns="urn:post"><number xmlns="">1</number></street></saml:AttributeValue>
      </saml:Attribute>
    </saml:AttributeStatement>
  </saml:Assertion>
</Response>