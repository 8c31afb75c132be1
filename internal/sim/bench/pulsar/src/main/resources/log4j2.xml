<?xml version="1.0" encoding="UTF-8"?>
<!-- Pulsar's classes log every decision; writing that down is not what is measured. -->
<Configuration status="OFF">
  <Loggers>
    <Root level="OFF"/>
  </Loggers>
</Configuration>
