      <journal-retention-directory period="@{days}" unit="DAYS"@{limit}>@{data}/retention</journal-retention-directory>

