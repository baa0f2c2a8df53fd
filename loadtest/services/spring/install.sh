#!/usr/bin/env bash
# Installs the API of the Spring Boot guide into the current folder, with the library from the folder $SDK.
set -euo pipefail
api=$(dirname "$0")/../../../test/testutil/testjava/testdata/spring

# Both builds of the library have the same version, so neither may get into Maven's local repository.
mkdir library
cp -r "$SDK"/java/{pom.xml,src} library
mvn -q -B -f library package -Dmaven.test.skip
sed 's|<groupId>io.github.keyraft.*</version>|<groupId>com.fasterxml.jackson.core</groupId><artifactId>jackson-databind</artifactId>|' \
	"$api/pom.xml" >pom.xml
mvn -q -B -Dprogram.version=4.2.1 org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies -DoutputDirectory=lib
cp library/target/keyraft-*.jar lib
javac -proc:none -cp 'lib/*' -d classes "$api/Api.java"
