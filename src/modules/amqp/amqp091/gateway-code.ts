// A separate bundle with the code that only AMQP clients need. Load it only with `import()`.
export { AmqpGateway } from './amqp-gateway.ts'
