         <!-- STOMP. -->
         <acceptor name="stomp">tcp://@{address}?tcpSendBufferSize=1048576;tcpReceiveBufferSize=1048576;protocols=STOMP;useEpoll=true@{while-passive}</acceptor>

