package main

import (
	"context"
	"fmt"

	"github.com/IBM/sarama"
)

func saramaAdmin(address string) sarama.ClusterAdmin {
	config := sarama.NewConfig()
	config.Version = sarama.V3_6_0_0
	config.Net.SASL.Enable = address == guarded
	config.Net.SASL.User, config.Net.SASL.Password = "operator", "operator-secret"
	return must(sarama.NewClusterAdmin([]string{address}, config))
}

func aclsOf(topic string) sarama.AclFilter {
	return sarama.AclFilter{
		ResourceType: sarama.AclResourceTopic, ResourceName: &topic, ResourcePatternTypeFilter: sarama.AclPatternAny,
		Operation: sarama.AclOperationAny, PermissionType: sarama.AclPermissionAny,
	}
}

func saramaAcls(ctx context.Context, name string) {
	admin := saramaAdmin(guarded)
	defer admin.Close()
	resource := sarama.Resource{
		ResourceType: sarama.AclResourceTopic, ResourceName: name, ResourcePatternType: sarama.AclPatternPrefixed,
	}
	acl := sarama.Acl{
		Principal: "User:reader", Host: "*", Operation: sarama.AclOperationWrite, PermissionType: sarama.AclPermissionAllow,
	}
	succeed(admin.CreateACL(resource, acl))
	expected := []sarama.ResourceAcls{{Resource: resource, Acls: []*sarama.Acl{&acl}}}
	eventually(ctx, func() { equal("ACLs", must(admin.ListAcls(aclsOf(name))), expected) })
	equal("deleted ACLs", len(must(admin.DeleteACL(aclsOf(name), false))), 1)
	eventually(ctx, func() { equal("ACLs", len(must(admin.ListAcls(aclsOf(name)))), 0) })
}

// sarama does not connect again, so a closed connection would fail all later calls.
func saramaWithoutUsers(ctx context.Context, name string) {
	admin := saramaAdmin(plain)
	defer admin.Close()
	succeed(admin.CreateTopic(name, &sarama.TopicDetail{NumPartitions: 1, ReplicationFactor: 1}, false))
	acls := must(must(admin.Controller()).DescribeAcls(&sarama.DescribeAclsRequest{Version: 1, AclFilter: aclsOf(name)}))
	equal("ACLs", len(acls.ResourceAcls), 0)
	equal("reassignments", len(must(admin.ListPartitionReassignments(name, []int32{0}))), 0)
	eventually(ctx, func() { equal("partitions", len(must(admin.DescribeTopics([]string{name}))[0].Partitions), 1) })
	succeed(admin.DeleteTopic(name))
}

func saramaLogSizes(ctx context.Context, name string) {
	const count, size = 20, 10_000
	createTopic(name, 1)
	produce(ctx, name, count, size)
	admin := saramaAdmin(plain)
	defer admin.Close()
	id := must(admin.DescribeTopics([]string{name}))[0].Partitions[0].Leader
	var bytes int64
	for _, topic := range must(admin.DescribeLogDirs([]int32{id}))[id][0].Topics {
		if topic.Topic == name {
			bytes += topic.Partitions[0].Size
		}
	}
	if bytes < count*size || bytes > count*size*11/10 {
		panic(fmt.Sprintf("%d bytes for values of %d bytes", bytes, count*size))
	}
}

func createTopic(name string, partitions int32) {
	admin := saramaAdmin(plain)
	defer admin.Close()
	succeed(admin.CreateTopic(name, &sarama.TopicDetail{NumPartitions: partitions, ReplicationFactor: 1}, false))
}
