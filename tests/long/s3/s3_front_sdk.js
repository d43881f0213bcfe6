// What s3_front_test.py has the JavaScript SDK do. It reads the endpoint and the keys from the environment.
/* eslint-disable @typescript-eslint/no-require-imports -- Only require() finds packages through NODE_PATH. */
const assert = require('node:assert');
const s3 = require('@aws-sdk/client-s3');
const { Upload } = require('@aws-sdk/lib-storage');
const { getSignedUrl } = require('@aws-sdk/s3-request-presigner');

async function main() {
  const client = new s3.S3Client({ forcePathStyle: true });
  const Bucket = 'javascript';
  await client.send(new s3.CreateBucketCommand({ Bucket, ObjectLockEnabledForBucket: true }));
  const until = new Date(Math.floor(Date.now() / 1000) * 1000 + 3600000);
  const url = await getSignedUrl(client, new s3.PutObjectCommand({
    Bucket, Key: 'a b', Metadata: { colour: 'red' }, Tagging: 'a=b',
    ObjectLockMode: 'COMPLIANCE', ObjectLockRetainUntilDate: until,
  }));
  const put = await fetch(url, { method: 'PUT', body: 'data' });
  assert.equal(put.status, 200, await put.text());
  const got = await client.send(new s3.GetObjectCommand({ Bucket, Key: 'a b' }));
  assert.deepEqual([got.Metadata, got.TagCount, got.ObjectLockMode, got.ObjectLockRetainUntilDate],
    [{ colour: 'red' }, 1, 'COMPLIANCE', until]);
  assert.equal(await got.Body.transformToString(), 'data');

  const Body = Buffer.alloc(12 << 20, 'parts');
  const done = await new Upload({ client, params: { Bucket, Key: 'large', Body } }).done();
  assert.ok(done.Location.startsWith(process.env.AWS_ENDPOINT_URL), done.Location);
  const large = await client.send(new s3.GetObjectCommand({ Bucket, Key: 'large' }));
  assert.ok(Body.equals(await large.Body.transformToByteArray()));
}

main();
