<?xml version="1.0" encoding="UTF-8"?>
<!-- The client of ActiveMQ 5, in its build for jakarta.jms. It precedes the other one on the class path. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>ternmq.test</groupId>
  <artifactId>jms-client5</artifactId>
  <version>1</version>
  <packaging>pom</packaging>
  <dependencies>
    <dependency>
      <groupId>org.apache.activemq</groupId>
      <artifactId>activemq-client-jakarta</artifactId>
      <version>5.19.9</version>
    </dependency>
  </dependencies>
</project>
