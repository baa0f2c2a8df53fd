<saml:Assertion xmlns:saml="urn:oasis:names:tc:SAML:2.0:assertion" xmlns="urn:oasis:names:tc:SAML:2.0:protocol" xmlns:xs="http://www.w3.org/2001/XMLSchema" xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" ID="_assertion" Version="2.0" IssueInstant="2027-01-15T08:00:00.123Z">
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
        <saml:AttributeValue xsi:type="xs:string" xml:lang="de">Zo&#235; &amp; &lt;Co&gt;</saml:AttributeValue>
      </saml:Attribute>
      <saml:Attribute Name="address">
        <saml:AttributeValue><street xmlns="urn:post"><number xmlns="">1</number></street></saml:AttributeValue>
      </saml:Attribute>
    </saml:AttributeStatement>
  <ds:Signature xmlns:ds="http://www.w3.org/2000/09/xmldsig#"><ds:SignedInfo><ds:CanonicalizationMethod Algorithm="http://www.w3.org/2001/10/xml-exc-c14n#"/><ds:SignatureMethod Algorithm="http://www.w3.org/2007/05/xmldsig-more#sha256-rsa-MGF1"/><ds:Reference URI="#_assertion"><ds:Transforms><ds:Transform Algorithm="http://www.w3.org/2000/09/xmldsig#enveloped-signature"/><ds:Transform Algorithm="http://www.w3.org/2001/10/xml-exc-c14n#"/></ds:Transforms><ds:DigestMethod Algorithm="http://www.w3.org/2001/04/xmlenc#sha256"/><ds:DigestValue>HDgifbLCB90BIKdYSHcbUYiu/T90oVBmj+9l93bCAmA=</ds:DigestValue></ds:Reference></ds:SignedInfo><ds:SignatureValue>waWzoqClrQeuj06wG94O2xCxg955mZ7dEGRga8LGuUVGn4RWZDl8db1ykxPdCJ3vmBStHcdT3yCe13D37vfzsxROUo7N1jS5vDHV2yt8/NU65HnrtIwpNbtfs/fekGaWcoXbOT2zooQtXmJPjSrntCT3fbL/2XDcfiK6SNGXWWoKWYpNyFCuJIX9wqveamhpUrr6OSYuH2DXEaJfPUupxRmHDEtkhalrlKP9j3cUC6shgZRjjyVAjOQALjX2WC64p7XvJl2L51pbVgH5ZYVTOv/CY9bVoH8/RxFldvTLjG1fgd5waGWLYCoD1u4d3qWvb7DlgvD0yRIUQ8hurTHAuQ==</ds:SignatureValue><ds:KeyInfo><ds:X509Data><ds:X509Certificate>MIIC/TCCAeWgAwIBAgIUDOL9pRmp96FgGRA/wnF4syGlmzowDQYJKoZIhvcNAQEL
BQAwDjEMMAoGA1UEAwwDcnNhMB4XDTI2MTIzMDAzMjEzMVoXDTM2MTIyNzAzMjEz
MVowDjEMMAoGA1UEAwwDcnNhMIIBIjANBgkqhkiG9w0BAQEFAAOCAQ8AMIIBCgKC
AQEA7DxmHG82ylkRsfFnbRbRZqC7VxqecJdCyZtDrM2jCVMOdkLzuHZHkL0K9ztb
7PZkfCQpQv5cBiHeVTo7n5eiYt+j8VPhVMSbw4Bh3+w9zeDcpnPthJCDXnwCCnty
QlLeEhWSP9XxIJNZVvGWb5zg6nHosm3qcrW3UwxIVsVOwe9l2hW8cQVDK4sMP3Uw
T7Qr2zP9HeytTRXsFqCwJP5PfK7sSqNaT/8EcW34YAhL1dtostiGzNNgWrVH8PF7
JdpbQDtOZtKsn3+fcA4fVAZAOsskc6rokAm4UHYmsczKLxTSvhasMwHuBZbnPzC/
65Pk8AQIgck9MJpWmq7ADEeXtQIDAQABo1MwUTAdBgNVHQ4EFgQUe0qL5CyDxqlY
nODszMcxvM1KQrYwHwYDVR0jBBgwFoAUe0qL5CyDxqlYnODszMcxvM1KQrYwDwYD
VR0TAQH/BAUwAwEB/zANBgkqhkiG9w0BAQsFAAOCAQEAjLD6gPZZHAZlIdarh53E
8SkXF8gRafhxOgrLWYHHV2A+fZnBXS3hBikh3gHZPNmUVtgJpPEAo86XXETs/nvJ
iU65NG7yGdSOpgPyigE6Lq12WxyhOgFv/3zPdH7LWIg0zk2s2Fs/AvFRguU6A032
zCNasHUxwkBknTXmVetC967LljlX58PisSy/jSDPGXZJjGOCcFeznhu5L9NRz5Zh
AQkjnvTumWNRgwKf4z01xHvVuUX/K1AXfrZUbmNnp06Ff+7bwjPpVAgz+ge4yZ1j
4WIidhboN84bVW1INpck9aa+5l8K5E/7xGZC1Rt/d4tOGdGGGE/M/a31VBVkJUe9
nA==
</ds:X509Certificate></ds:X509Data></ds:KeyInfo></ds:Signature></saml:Assertion>