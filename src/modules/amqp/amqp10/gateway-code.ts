// What only clients of AMQP 1.0 need, in a bundle of its own. Import it only with `import()`.
export { amqp10Gateway } from './amqp10-gateway.ts'
