         <!-- AMQP on its usual port. -->
         <acceptor name="amqp">tcp://@{address}?tcpSendBufferSize=1048576;tcpReceiveBufferSize=1048576;protocols=AMQP;useEpoll=true;amqpCredits=1000;amqpLowCredits=300;amqpMinLargeMessageSize=102400;amqpDuplicateDetection=true@{while-passive}</acceptor>

