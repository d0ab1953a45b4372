// What only MQTT clients need, in a bundle of its own. Import it only with `import()`.
export { MqttGateway } from './mqtt-gateway.ts'
