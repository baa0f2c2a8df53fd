<?xml version="1.0" encoding="UTF-8"?><Response xmlns="urn:oasis:names:tc:SAML:2.0:protocol" xmlns:saml="urn:oasis:names:tc:SAML:2.0:assertion" xmlns:xs="http://www.w3.org/2001/XMLSchema" xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" ID="_response" IssueInstant="2027-01-15T08:00:00Z" Version="2.0">
  <saml:Issuer>https://idp.example</saml:Issuer>
  <Status><StatusCode Value="urn:oasis:names:tc:SAML:2.0:status:Success"/></Status>
  <saml:Assertion ID="_assertion" IssueInstant="2027-01-15T08:00:00.123Z" Version="2.0">
    <saml:Issuer>https://idp.example</saml:Issuer><ds:Signature xmlns:ds="http://www.w3.org/2000/09/xmldsig#">
<ds:SignedInfo>
<ds:CanonicalizationMethod Algorithm="http://www.w3.org/2001/10/xml-exc-c14n#"/>
<ds:SignatureMethod Algorithm="http://www.w3.org/2001/04/xmldsig-more#rsa-sha256"/>
<ds:Reference URI="#_assertion">
<ds:Transforms>
<ds:Transform Algorithm="http://www.w3.org/2000/09/xmldsig#enveloped-signature"/>
<ds:Transform Algorithm="http://www.w3.org/2001/10/xml-exc-c14n#"/>
</ds:Transforms>
<ds:DigestMethod Algorithm="http://www.w3.org/2001/04/xmlenc#sha512"/>
<ds:DigestValue>hAGL7QIho5AiHuselOlo2eOn+E78CeQfnC8fBCz2tGPd5bkBtwDx9labQqYEvY6G4PfUfxob7tXr&#13;
febkVrhTdQ==</ds:DigestValue>
</ds:Reference>
</ds:SignedInfo>
<ds:SignatureValue>
jJpvCJ5KW48o+svc4FJKAVfdM6CiKiY2646Eu6oRqzppdsF9uGzmz0vu4rQJ2jLFF313a0VYBkJv&#13;
r9JRYg3zYDCT46Zj+HLKXkdCCjgP26RWpemop3GX2KmUrYoEzA3U6gTMYqBgMD+A36ZKHPEFQAcw&#13;
9NZB4aj1rWrNd0P+IFm4ReY5XYknURkYtYe09Y6UjE+UiSNfpqR6xD1Kes1w4HrT6uQVnfrFCZ/m&#13;
oBTVhZEQym+SM+u4C6D0WODDAZeEcOgNiLSjDb12xLA30MIF3aGVrclSZm/zAAwXbHnBiIL4LM5Z&#13;
DE4rXBILV4qEkehQKBp54LcMqM79DVbT9FEBpQ==
</ds:SignatureValue>
<ds:KeyInfo>
<ds:KeyValue>
<ds:RSAKeyValue>
<ds:Modulus>7DxmHG82ylkRsfFnbRbRZqC7VxqecJdCyZtDrM2jCVMOdkLzuHZHkL0K9ztb7PZkfCQpQv5cBiHe&#13;
VTo7n5eiYt+j8VPhVMSbw4Bh3+w9zeDcpnPthJCDXnwCCntyQlLeEhWSP9XxIJNZVvGWb5zg6nHo&#13;
sm3qcrW3UwxIVsVOwe9l2hW8cQVDK4sMP3UwT7Qr2zP9HeytTRXsFqCwJP5PfK7sSqNaT/8EcW34&#13;
YAhL1dtostiGzNNgWrVH8PF7JdpbQDtOZtKsn3+fcA4fVAZAOsskc6rokAm4UHYmsczKLxTSvhas&#13;
MwHuBZbnPzC/65Pk8AQIgck9MJpWmq7ADEeXtQ==</ds:Modulus>
<ds:Exponent>AQAB</ds:Exponent>
</ds:RSAKeyValue>
</ds:KeyValue>
</ds:KeyInfo>
</ds:Signature>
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