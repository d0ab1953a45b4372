// Code that only 5.x clients need. scripts/bundle.mjs puts it into a separate bundle, so that a server starts without
// it. Import it only with `import()`.

export { ClusterRoutes } from './cluster/cluster-routes.ts'
export { GrpcGateway } from './grpc-gateway.ts'
