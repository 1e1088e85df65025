<!-- SPDX-License-Identifier: Apache-2.0 -->
<!-- The libraries of Jmx.java: Jolokia's JMX connector, and Artemis's management interfaces. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>hind</groupId>
  <artifactId>interop-jmx</artifactId>
  <version>1</version>
  <properties>
    <maven.compiler.release>25</maven.compiler.release>
    <project.build.sourceEncoding>UTF-8</project.build.sourceEncoding>
    <sources>src</sources>
    <output>target</output>
  </properties>
  <build>
    <sourceDirectory>${sources}</sourceDirectory>
    <directory>${output}</directory>
  </build>
  <dependencies>
    <dependency>
      <groupId>org.jolokia</groupId>
      <artifactId>jolokia-client-jmx-adapter</artifactId>
      <version>2.6.5</version>
    </dependency>
    <dependency>
      <groupId>org.apache.activemq</groupId>
      <artifactId>artemis-core-client</artifactId>
      <version>2.44.0</version>
    </dependency>
  </dependencies>
</project>
