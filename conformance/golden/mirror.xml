<!-- SPDX-License-Identifier: Apache-2.0 -->
<!-- What the brokers with a mirror add to broker.xml. -->
<broker-connections>
   <amqp-connection name="dr" uri="tcp://127.0.0.1:@TARGET_PORT@" user="a" password="a" retry-interval="100">
      <mirror address-filter="mirrored"/>
   </amqp-connection>
</broker-connections>
