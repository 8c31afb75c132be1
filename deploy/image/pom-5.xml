<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>ballast</groupId><artifactId>pulsar-5-jars</artifactId><version>1</version><packaging>pom</packaging>
  <!-- The parent of Pulsar 5 pins no versions that could be imported, so what does not fit together by itself is set here. -->
  <properties><pulsar.version>5.0.1</pulsar.version></properties>
  <dependencyManagement><dependencies>
    <!-- Nearest-wins takes annotations older than the databind that comes with them. -->
    <dependency><groupId>com.fasterxml.jackson.core</groupId><artifactId>jackson-annotations</artifactId><version>2.21</version></dependency>
    <!-- The versions that pulsar-client and pulsar-metadata ask for are not in Maven Central. -->
    <dependency><groupId>com.fasterxml.jackson.module</groupId><artifactId>jackson-module-jsonSchema</artifactId><version>2.18.9</version></dependency>
    <dependency><groupId>org.apache.zookeeper</groupId><artifactId>zookeeper</artifactId><version>3.9.5</version></dependency>
    <dependency><groupId>org.apache.zookeeper</groupId><artifactId>zookeeper-jute</artifactId><version>3.9.5</version></dependency>
  </dependencies></dependencyManagement>
  <dependencies>
    <dependency><groupId>org.apache.pulsar</groupId><artifactId>pulsar-broker</artifactId><version>${pulsar.version}</version>
      <exclusions>
        <!-- Native code of macOS, under a classifier that is not published. -->
        <exclusion><groupId>io.netty</groupId><artifactId>netty-resolver-dns-native-macos</artifactId></exclusion>
        <!-- Asked for as a test jar, which is not published; the plain jar follows. -->
        <exclusion><groupId>org.apache.distributedlog</groupId><artifactId>distributedlog-core</artifactId></exclusion>
      </exclusions></dependency>
    <!-- Writing the metadata of a new cluster needs it. -->
    <dependency><groupId>org.apache.distributedlog</groupId><artifactId>distributedlog-core</artifactId><version>4.18.2</version></dependency>
  </dependencies>
  <build><plugins><plugin>
    <groupId>org.apache.maven.plugins</groupId><artifactId>maven-dependency-plugin</artifactId><version>3.11.0</version>
  </plugin></plugins></build>
</project>
