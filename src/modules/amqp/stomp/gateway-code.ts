// What only STOMP clients need, in a bundle of its own. Import it only with `import()`.
export { StompGateway } from './stomp-gateway.ts'
