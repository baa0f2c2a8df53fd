<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>example</groupId>
  <artifactId>writers</artifactId>
  <version>1</version>
  <dependencies>
    <dependency><groupId>org.apache.santuario</groupId><artifactId>xmlsec</artifactId><version>4.0.4</version></dependency>
    <dependency><groupId>com.nimbusds</groupId><artifactId>oauth2-oidc-sdk</artifactId><version>11.39.1</version></dependency>
    <dependency><groupId>org.opensaml</groupId><artifactId>opensaml-saml-impl</artifactId><version>3.4.6</version></dependency>
  </dependencies>
</project>
