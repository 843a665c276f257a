# MinIO with its users and policies in etcd, asked for an access policy that changes.
name: minio
exec: ../../.build/programs/minio-server/bin/minio server {dir}/data --address 127.0.0.1:{port} --certs-dir {dir}/certs
env:
  MINIO_ETCD_ENDPOINTS: '{alpha}'
  MINIO_BROWSER: 'off'
  MINIO_UPDATE: 'off'
# The header is the hash of an empty body, which older versions of curl do not send.
probe: >-
  curl -sf --aws-sigv4 aws:amz:us-east-1:s3 -u minioadmin:minioadmin
  -H 'x-amz-content-sha256: e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855'
  '127.0.0.1:{port}/minio/admin/v3/info-canned-policy?name=shop'
write: >-
  config/iam/policies/shop/policy.json={"Version": "2012-10-17",
  "Statement": [{"Effect": "Allow", "Action": ["s3:GetObject"], "Resource": ["arn:aws:s3:::orders-{id}/*"]}]}
