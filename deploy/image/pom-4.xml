<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>ballast</groupId><artifactId>pulsar-4-jars</artifactId><version>1</version><packaging>pom</packaging>
  <properties><pulsar.version>4.2.4</pulsar.version></properties>
  <!-- Pulsar's parent pins the versions that belong together; without the import Maven's nearest-wins rule mixes them. -->
  <dependencyManagement><dependencies>
    <dependency><groupId>org.apache.pulsar</groupId><artifactId>pulsar</artifactId><version>${pulsar.version}</version><type>pom</type><scope>import</scope></dependency>
  </dependencies></dependencyManagement>
  <dependencies>
    <dependency><groupId>org.apache.pulsar</groupId><artifactId>pulsar-broker</artifactId><version>${pulsar.version}</version>
      <!-- The client of etcd; metadata is in ZooKeeper here. -->
      <exclusions><exclusion><groupId>org.apache.pulsar</groupId><artifactId>jetcd-core-shaded</artifactId></exclusion></exclusions></dependency>
  </dependencies>
  <build><plugins><plugin>
    <groupId>org.apache.maven.plugins</groupId><artifactId>maven-dependency-plugin</artifactId><version>3.11.0</version>
  </plugin></plugins></build>
</project>
