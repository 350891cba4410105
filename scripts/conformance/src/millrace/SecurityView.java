package millrace;

import static java.util.concurrent.CompletableFuture.completedFuture;

import java.io.IOException;
import java.util.*;
import org.apache.kafka.common.acl.*;
import org.apache.kafka.common.internals.Plugin;
import org.apache.kafka.common.message.*;
import org.apache.kafka.common.metrics.Quota;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.*;
import org.apache.kafka.common.security.auth.KafkaPrincipal;
import org.apache.kafka.common.security.scram.ScramCredential;
import org.apache.kafka.common.security.token.delegation.DelegationToken;
import org.apache.kafka.security.CredentialProvider;
import org.apache.kafka.server.authorizer.*;
import org.apache.kafka.server.quota.*;
import scala.Option;

/** The ACLs, quotas and credentials that tests read from a node's memory, by ordinary requests. */
public class SecurityView {
  private static final short ACL_VERSION = 3;
  private static final String DEFAULT_ENTITY = "<default>";

  private final Node node;
  private final ClusterView cluster;

  public SecurityView(Node node, ClusterView cluster) {
    this.node = node;
    this.cluster = cluster;
  }

  public Option<?> authorizer() {
    if (!node.hasAuthorizer) return Option.empty();
    Fake acls =
        new Fake()
            .on("acls", args -> describeAcls((AclBindingFilter) args[0]))
            .on("createAcls", args -> createAcls((List<?>) args[1]))
            .on("deleteAcls", args -> deleteAcls((List<?>) args[1]));
    return Option.apply(
        Plugin.wrapInstance(acls.as(Authorizer.class), null, "authorizer.class.name"));
  }

  private List<AclBinding> describeAcls(AclBindingFilter filter) throws IOException {
    var request = new DescribeAclsRequest.Builder(filter).build(ACL_VERSION).data();
    DescribeAclsResponse response = cluster.broker().call(request, ACL_VERSION);
    return DescribeAclsResponse.aclBindings(response.acls());
  }

  private List<?> createAcls(List<?> bindings) throws IOException {
    var creations =
        bindings.stream().map(AclBinding.class::cast).map(CreateAclsRequest::aclCreation).toList();
    CreateAclsResponse response =
        cluster.broker().call(new CreateAclsRequestData().setCreations(creations), ACL_VERSION);
    return response.results().stream()
        .map(r -> completedFuture(new AclCreateResult(Errors.forCode(r.errorCode()).exception())))
        .toList();
  }

  private List<?> deleteAcls(List<?> given) throws IOException {
    var filters =
        given.stream()
            .map(AclBindingFilter.class::cast)
            .map(DeleteAclsRequest::deleteAclsFilter)
            .toList();
    DeleteAclsResponse response =
        cluster.broker().call(new DeleteAclsRequestData().setFilters(filters), ACL_VERSION);
    return response.filterResults().stream()
        .map(r -> completedFuture(new AclDeleteResult(Errors.forCode(r.errorCode()).exception())))
        .toList();
  }

  /** Knows which users have a SCRAM credential, but not its content. */
  public CredentialProvider credentials() {
    var provider = new CredentialProvider(List.of(), null);
    var any = new ScramCredential(null, null, null, 0);
    Fake cache = new Fake().on("get", args -> hasCredential((String) args[0]) ? any : null);
    try {
      var field = CredentialProvider.class.getField("credentialCache");
      field.setAccessible(true);
      field.set(provider, new Fake().on("cache", args -> cache).as(field.getType()));
    } catch (ReflectiveOperationException e) {
      throw new IllegalStateException(e);
    }
    return provider;
  }

  private boolean hasCredential(String user) throws IOException {
    DescribeUserScramCredentialsResponse response =
        node.call(new DescribeUserScramCredentialsRequestData().setUsers(null), 0);
    return response.data().results().stream().anyMatch(result -> result.user().equals(user));
  }

  public Fake tokens() {
    return new Fake().on("tokens", args -> describeTokens());
  }

  private List<?> describeTokens() throws IOException {
    DescribeDelegationTokenResponse response =
        node.call(new DescribeDelegationTokenRequestData().setOwners(null), 3);
    return response.tokens().stream().map(DelegationToken::tokenInfo).toList();
  }

  public QuotaFactory.QuotaManagers quotas() {
    return new QuotaFactory.QuotaManagers(
        quotaManager("consumer_byte_rate").as(ClientQuotaManager.class),
        quotaManager("producer_byte_rate").as(ClientQuotaManager.class),
        quotaManager("request_percentage").as(ClientRequestQuotaManager.class),
        quotaManager("controller_mutation_rate").as(ControllerMutationQuotaManager.class),
        new Fake().as(ReplicationQuotaManager.class),
        new Fake().as(ReplicationQuotaManager.class),
        new Fake().as(ReplicationQuotaManager.class),
        Optional.empty());
  }

  private Fake quotaManager(String key) {
    return new Fake().on("quota", args -> quota(key, nameOf(args[0]), (String) args[1]));
  }

  private static String nameOf(Object user) {
    return user instanceof KafkaPrincipal principal ? principal.getName() : (String) user;
  }

  /** The most specific quota that the broker describes for a client. */
  private Quota quota(String key, String user, String clientId) throws IOException {
    DescribeClientQuotasResponse response =
        cluster.broker().call(new DescribeClientQuotasRequestData(), 1);
    Map<List<String>, Double> limits = new HashMap<>();
    for (var entry : response.data().entries()) {
      var names = new HashMap<String, String>();
      for (var entity : entry.entity()) {
        names.put(entity.entityType(), Objects.toString(entity.entityName(), DEFAULT_ENTITY));
      }
      var client = Arrays.asList(names.get("user"), names.get("client-id"));
      for (var value : entry.values()) {
        if (value.key().equals(key)) limits.put(client, value.value());
      }
    }
    for (String ofUser : Arrays.asList(user, DEFAULT_ENTITY, null)) {
      for (String ofClient : Arrays.asList(clientId, DEFAULT_ENTITY, null)) {
        Double limit = limits.get(Arrays.asList(ofUser, ofClient));
        if (limit != null) return Quota.upperBound(limit);
      }
    }
    return Quota.upperBound(Long.MAX_VALUE);
  }
}
