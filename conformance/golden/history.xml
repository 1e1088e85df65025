<!-- SPDX-License-Identifier: Apache-2.0 -->
<!-- The further address settings of the folder "history". Nothing has an age limit, so that the data lasts. -->
<address-setting match="history.#">
   <history-enabled>true</history-enabled>
   <page-size-bytes>1024</page-size-bytes>
</address-setting>
<address-setting match="history.trimmed">
   <history-max-bytes>4000</history-max-bytes>
</address-setting>
