# A restore of an encrypted cluster whose old bodies and backups are in buckets.
hostname: mail.example.org
tls: {selfSigned: true}
cluster: {restore: 20260102T021700Z, restoreSkipDamaged: true}
objectStorage:
  url: s3://mail/bodies
  endpoint: https://s3.example.org:9000
  existingSecret: bodies
  ca: {existingConfigMap: s3-ca}
  age: 7d
encryption: {existingSecret: keys, key: key-2, previousKeys: [key]}
backup:
  withObjects: true
  enabled: true
  bucket:
    url: s3://mail-backups
    region: eu-central-1
    serviceAccount: {create: true, annotations: {eks.amazonaws.com/role-arn: "arn:aws:iam::111122223333:role/backup"}}
