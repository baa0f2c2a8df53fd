<Response xmlns="urn:oasis:names:tc:SAML:2.0:protocol" xmlns:saml="urn:oasis:names:tc:SAML:2.0:assertion" xmlns:xs="http://www.w3.org/2001/XMLSchema" xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" ID="_response" Version="2.0" IssueInstant="2027-01-15T08:00:00Z">
  <saml:Issuer>https://idp.example</saml:Issuer>
  <Status><StatusCode Value="urn:oasis:names:tc:SAML:2.0:status:Success"/></Status>
  <saml:Assertion ID="_assertion" Version="2.0" IssueInstant="2027-01-15T08:00:00.123Z">
    <saml:Issuer>https://idp.example</saml:Issuer>
    <saml:Subject>
      <saml:NameID>alice</saml:NameID>
      <saml:SubjectConfirmation Method="urn:oasis:names:tc:SAML:2.0:cm:bearer">
        <saml:SubjectConfirmationData NotOnOrAfter="2027-01-15T08:05:00Z" Recipient="https://id.example/oauth2/token"/>
      </saml:SubjectConfirmation>
    </saml:Subject>
    <saml:Conditions><saml:AudienceRestriction><saml:Audience>https://id.example</saml:Audience></saml:AudienceRestriction></saml:Conditions>
    <saml:AttributeStatement>
      <saml:Attribute xmlns:a="urn:z" xmlns:z="urn:a" a:first="&quot;&#9;&lt;" z:last="1" Name="name">
        <saml:AttributeValue xsi:type="xs:string" xml:lang="de">Zoë &amp; &lt;Co&gt;</saml:AttributeValue>
      </saml:Attribute>
      <saml:Attribute Name="address">
        <saml:AttributeValue><street xmlns="urn:post"><number xmlns="">1</number></street></saml:AttributeValue>
      </saml:Attribute>
    </saml:AttributeStatement>
  </saml:Assertion>
</Response>
