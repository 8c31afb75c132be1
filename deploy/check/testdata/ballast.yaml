ballastHttpListenAddress: ":8484"
ballastMode: "advise"
serviceUrl: "pulsar://pulsar-broker:6650"
webServiceUrl: "http://pulsar-broker:8080"
