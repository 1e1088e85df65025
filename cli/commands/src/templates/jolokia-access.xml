<?xml version="1.0" encoding="utf-8"?>
<!-- Written by `create`: which web pages may ask the management interface over HTTP. -->
<restrict>

    <cors>
        <allow-origin>*://@{host}*</allow-origin>

        <!-- Behind a proxy that ends TLS, requests say https and arrive by http; this accepts them: -->
        <!--ignore-scheme/-->

@{strict}
    </cors>

</restrict>
