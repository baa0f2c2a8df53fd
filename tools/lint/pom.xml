<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>io.github.keyraft</groupId>
  <artifactId>keyraft-lint</artifactId>
  <version>0</version>
  <packaging>pom</packaging>
  <description>Names the jars of PMD, which run.sh copies and runs.</description>

  <properties>
    <pmd.version>7.30.0</pmd.version>
  </properties>

  <dependencies>
    <dependency>
      <groupId>net.sourceforge.pmd</groupId>
      <artifactId>pmd-cli</artifactId>
      <version>7.27.0</version>
      <exclusions>
        <exclusion><groupId>net.sourceforge.pmd</groupId><artifactId>*</artifactId></exclusion> <!-- the other languages -->
      </exclusions>
    </dependency>
    <dependency>
      <groupId>net.sourceforge.pmd</groupId>
      <artifactId>pmd-java</artifactId>
      <version>${pmd.version}</version>
    </dependency>
  </dependencies>

  <build>
    <plugins>
      <plugin><artifactId>maven-dependency-plugin</artifactId><version>3.11.0</version></plugin>
    </plugins>
  </build>
</project>
