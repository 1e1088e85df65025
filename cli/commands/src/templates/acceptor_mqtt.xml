         <!-- MQTT. -->
         <acceptor name="mqtt">tcp://@{address}?tcpSendBufferSize=1048576;tcpReceiveBufferSize=1048576;protocols=MQTT;useEpoll=true@{while-passive}</acceptor>

