<?xml version="1.0" encoding="UTF-8"?>
<configuration xmlns="urn:activemq" xmlns:xi="http://www.w3.org/2001/XInclude">
  <core xmlns="urn:activemq:core">
    <bindings-directory>b</bindings-directory>
    <journal-directory>j</journal-directory>
    <large-messages-directory>l</large-messages-directory>
    <paging-directory>p</paging-directory>
    <node-manager-lock-directory>n</node-manager-lock-directory>
    <create-bindings-dir>true</create-bindings-dir>
    <create-journal-dir>true</create-journal-dir>
    <journal-type>MAPPED</journal-type>
    <journal-datasync>true</journal-datasync>
    <journal-sync-transactional>true</journal-sync-transactional>
    <journal-sync-non-transactional>true</journal-sync-non-transactional>
    <large-message-sync>true</large-message-sync>
    <journal-file-size>2M</journal-file-size>
    <journal-min-files>3</journal-min-files>
    <journal-pool-files>5</journal-pool-files>
    <journal-buffer-size>600KiB</journal-buffer-size>
    <journal-buffer-timeout>250000</journal-buffer-timeout>
    <journal-max-io>1</journal-max-io>
    <journal-device-block-size>4096</journal-device-block-size>
    <journal-compact-percentage>40</journal-compact-percentage>
    <journal-compact-min-files>4</journal-compact-min-files>
    <journal-file-open-timeout>5</journal-file-open-timeout>
    <journal-lock-acquisition-timeout>9000</journal-lock-acquisition-timeout>
    <page-max-concurrent-io>5</page-max-concurrent-io>
    <page-sync-timeout>9000</page-sync-timeout>
    <max-disk-usage>80</max-disk-usage>
    <min-disk-free>1G</min-disk-free>
    <disk-scan-period>2000</disk-scan-period>
    <global-max-size>100Mb</global-max-size>
    <global-max-size-percent-of-jvm-max-memory>25</global-max-size-percent-of-jvm-max-memory>
    <global-max-messages>5000</global-max-messages>
    <read-whole-page>true</read-whole-page>
    <store><file-store/></store>
  </core>
</configuration>
