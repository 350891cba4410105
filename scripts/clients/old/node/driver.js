// Old Node.js clients, for scripts/tests/old_clients: `driver.js LIBRARY BOOTSTRAP ACTION TOPIC [CODEC]`.
const { once } = require('node:events');
const { promisify } = require('node:util');

const [library, bootstrap, action, topic, codec] = process.argv.slice(2);
const RECORDS = Array.from({ length: 20 }, (_, number) => ({ key: `key-${number}`, value: `value-${number}` }));
const CODECS = { none: 0, gzip: 1 };
const [EARLIEST, LATEST] = [-2, -1];

const call = (object, method, ...parameters) => promisify(object[method]).call(object, ...parameters);

async function kafkaNode() {
  const kafka = require('kafka-node');
  const client = new kafka.KafkaClient({ kafkaHost: bootstrap });
  await once(client, 'ready');
  const offsetAt = async (time) => (await call(new kafka.Offset(client), 'fetch', [{ topic, partition: 0, time }]))[topic][0][0];
  return {
    produce() {
      const messages = RECORDS.map(({ key, value }) => new kafka.KeyedMessage(key, value));
      return call(new kafka.Producer(client), 'send', [{ topic, partition: 0, messages, attributes: CODECS[codec] }]);
    },
    offsets: async () => console.log(`${await offsetAt(EARLIEST)} ${await offsetAt(LATEST)}`),
    create: () => call(client, 'createTopics', [{ topic, partitions: 2, replicationFactor: 1 }]),
    async configs() {
      const resources = [{ resourceType: 'topic', resourceName: topic, configNames: ['retention.ms'] }];
      const [described] = await call(client, 'describeConfigs', { resources });
      console.log(described.configEntries[0].configValue);
    },
  };
}

async function noKafka() {
  const kafka = require('no-kafka');
  const options = { connectionString: bootstrap, logger: { logLevel: 1 } };
  return {
    async produce() {
      const producer = new kafka.Producer(options);
      await producer.init();
      await producer.send(RECORDS.map((message) => ({ topic, partition: 0, message })), { codec: CODECS[codec] });
    },
    async offsets() {
      const consumer = new kafka.SimpleConsumer(options);
      await consumer.init();
      const offsetAt = (time) => consumer.offset(topic, 0, time);
      console.log(`${await offsetAt(EARLIEST)} ${await offsetAt(LATEST)}`);
    },
  };
}

async function main() {
  const client = await { 'kafka-node': kafkaNode, 'no-kafka': noKafka }[library]();
  await client[action]();
  process.exit(0);
}

main();
