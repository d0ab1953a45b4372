<?xml version="1.0" encoding="UTF-8"?>
<!-- The test program with the official gRPC client for Java. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>interop</groupId>
    <artifactId>interop</artifactId>
    <version>1</version>
  </parent>
  <artifactId>grpc</artifactId>
  <dependencies>
    <dependency>
      <groupId>org.apache.rocketmq</groupId>
      <artifactId>rocketmq-client-java</artifactId>
      <version>5.2.2</version>
    </dependency>
    <dependency>
      <!-- runs the checks, and has the clients of the remoting protocol -->
      <groupId>interop</groupId>
      <artifactId>client5</artifactId>
      <version>1</version>
      <exclusions>
        <exclusion>
          <!-- the gRPC client has its own classes of these names -->
          <groupId>org.apache.rocketmq</groupId>
          <artifactId>rocketmq-proto</artifactId>
        </exclusion>
      </exclusions>
    </dependency>
  </dependencies>
</project>
