<?xml version="1.0" encoding="UTF-8"?>
<!-- SPDX-License-Identifier: Apache-2.0 -->
<!-- The broker of ActiveMQ Classic, with one profile for each major version. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>hind.conformance</groupId>
  <artifactId>classic</artifactId>
  <version>1</version>
  <packaging>pom</packaging>
  <dependencies>
    <dependency>
      <groupId>org.apache.activemq</groupId>
      <artifactId>activemq-kahadb-store</artifactId>
      <version>${classic.version}</version>
    </dependency>
  </dependencies>
  <profiles>
    <profile>
      <id>5</id>
      <properties>
        <classic.version>5.19.1</classic.version>
      </properties>
    </profile>
    <profile>
      <id>6</id>
      <properties>
        <classic.version>6.3.3</classic.version>
      </properties>
    </profile>
  </profiles>
</project>
