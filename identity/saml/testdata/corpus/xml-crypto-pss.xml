<Response xmlns="urn:oasis:names:tc:SAML:2.0:protocol" xmlns:saml="urn:oasis:names:tc:SAML:2.0:assertion" xmlns:xs="http://www.w3.org/2001/XMLSchema" xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" ID="_response" Version="2.0" IssueInstant="2027-01-15T08:00:00Z">
  <saml:Issuer>https://idp.example</saml:Issuer>
  <Status><StatusCode Value="urn:oasis:names:tc:SAML:2.0:status:Success"/></Status>
  <saml:Assertion ID="_assertion" Version="2.0" IssueInstant="2027-01-15T08:00:00.123Z">
    <saml:Issuer>https://idp.example</saml:Issuer><ds:Signature xmlns:ds="http://www.w3.org/2000/09/xmldsig#"><ds:SignedInfo><ds:CanonicalizationMethod Algorithm="http://www.w3.org/2001/10/xml-exc-c14n#"/><ds:SignatureMethod Algorithm="http://www.w3.org/2007/05/xmldsig-more#sha256-rsa-MGF1"/><ds:Reference URI="#_assertion"><ds:Transforms><ds:Transform Algorithm="http://www.w3.org/2000/09/xmldsig#enveloped-signature"/><ds:Transform Algorithm="http://www.w3.org/2001/10/xml-exc-c14n#"/></ds:Transforms><ds:DigestMethod Algorithm="http://www.w3.org/2001/04/xmlenc#sha256"/><ds:DigestValue>HDgifbLCB90BIKdYSHcbUYiu/T90oVBmj+9l93bCAmA=</ds:DigestValue></ds:Reference></ds:SignedInfo><ds:SignatureValue>iCHWOTOTa/S2ZFi5zuRKgMeD5zjsjlQU+N+JPYZol+tO3eHRk2DvZCwyk0jkwvzDec8cO3GFG22LLCVv7kQQjfQ0W4ye1nV9Zn/0S4n1z9IfhE2P4og5Ae58JrBAF/Sk7ppnRsYViqWrrIS7GT6Va8yEdeoITyW74zWh/eDskDBpkDXENpuevCDZya1i16sjREWVc3xEZ07BtVPFUJRj1+VX8nbSNPvaeP/esg7uME5hRTyC/z9nlgZERjbQN0XVtsGUQDYX0/gqwqzT5Dh1Jm1Q73H/SWE7atwG47y5u+SgvWra7IrROyDFUmgNaQgqOJFNjDlk6GOoE1rqbLVrtA==</ds:SignatureValue></ds:Signature>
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