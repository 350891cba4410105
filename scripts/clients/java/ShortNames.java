import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.util.List;
import org.apache.kafka.common.security.kerberos.KerberosName;
import org.apache.kafka.common.security.kerberos.KerberosShortNamer;

/**
 * Maps Kerberos principals to users with Apache Kafka's own class. Standard input is {"realm": ..., "rules": [[...], ...], "principals":
 * [...]}; the output has a list of users for each list of rules, with null where the rules give none.
 */
public final class ShortNames {
    private record Question(String realm, List<List<String>> rules, List<String> principals) { }

    private ShortNames() { }

    public static void main(String[] unused) throws IOException {
        ObjectMapper json = new ObjectMapper();
        Question question = json.readValue(System.in, Question.class);
        List<List<String>> users = question.rules().stream()
            .map(rules -> KerberosShortNamer.fromUnparsedRules(question.realm(), rules))
            .map(namer -> question.principals().stream().map(principal -> user(namer, principal)).toList())
            .toList();
        System.out.println(json.writeValueAsString(users));
    }

    private static String user(KerberosShortNamer namer, String principal) {
        try {
            return namer.shortName(KerberosName.parse(principal));
        } catch (IOException noMatchingRule) {
            return null;
        }
    }
}
