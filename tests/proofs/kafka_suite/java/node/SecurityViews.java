package node;

import java.util.List;
import org.apache.kafka.common.acl.AclBinding;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.internals.Plugin;
import org.apache.kafka.common.security.scram.internals.ScramMechanism;
import org.apache.kafka.common.security.token.delegation.internals.DelegationTokenCache;
import org.apache.kafka.metadata.DelegationTokenData;
import org.apache.kafka.metadata.authorizer.StandardAcl;
import org.apache.kafka.security.CredentialProvider;
import org.apache.kafka.server.authorizer.Authorizer;
import scala.Option;

/** Views of the ACLs, SCRAM credentials and delegation tokens that have reached a node. */
public final class SecurityViews {
    private static final String AUTHORIZER = "authorizer.class.name";

    public static Option<Plugin<Authorizer>> authorizer(Node node) {
        if (node.config.getString(AUTHORIZER).isEmpty()) {
            return Option.empty();
        }

        var authorizer = View.of(Authorizer.class)
            .on("acls", call -> acls(node, call.getArgument(0)))
            .build();
        return Option.apply(Plugin.wrapInstance(authorizer, null, AUTHORIZER));
    }

    /** Tests keep this object while they wait for a user, but it is a copy. So wait before copying. */
    public static CredentialProvider credentials(Node node) throws InterruptedException {
        for (var other : Node.running()) {
            long applied = other.metadata().getImage().offset();
            while (node.metadata().getImage().offset() < applied) {
                Thread.sleep(50);
            }
        }

        var provider = new CredentialProvider(ScramMechanism.mechanismNames(), tokens(node));
        node.metadata().getImage().scram().mechanisms().forEach((mechanism, users) -> {
            users.forEach((user, credential) -> provider.updateCredential(mechanism, user, credential.toCredential()));
        });
        return provider;
    }

    public static DelegationTokenCache tokens(Node node) {
        var tokens = node.metadata().getImage().delegationTokens().tokens().values();
        return View.of(DelegationTokenCache.class)
            .on("tokens", call -> tokens.stream().map(DelegationTokenData::tokenInformation).toList())
            .build();
    }

    private static List<AclBinding> acls(Node node, AclBindingFilter filter) {
        var acls = node.metadata().getImage().acls().acls().values();
        return acls.stream().map(StandardAcl::toBinding).filter(filter::matches).toList();
    }
}
