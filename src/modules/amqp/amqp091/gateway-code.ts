// What only AMQP clients need, in a bundle of its own. Import it only with `import()`.
export { AmqpGateway } from './amqp-gateway.ts'
