      <!-- To keep all durable messages for 7 days, up to 10G, for replays and stream consumers:
      <journal-retention-directory period="7" unit="DAYS" storage-limit="10G">@{data}/retention</journal-retention-directory>
      -->

