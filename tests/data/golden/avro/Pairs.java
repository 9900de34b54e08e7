import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.*;
import java.util.*;
import org.apache.avro.Schema;
import org.apache.avro.SchemaCompatibility;

/**
 * Draws Avro schemas, edits them, and prints what Apache Avro says. The columns are: whether the new schema reads the old one, whether
 * the old one reads the new one, the hashCode of the new one's toString(), the old schema, the new schema. An edit that makes a schema
 * invalid is printed as "invalid" and the schema, and does not count as a pair.
 */
public class Pairs {
    static final Random random = new Random(1);
    static final JsonNodeFactory json = JsonNodeFactory.instance;
    static final List<String> defined = new ArrayList<>();
    static int names;

    public static void main(String[] arguments) {
        for (int left = Integer.parseInt(arguments[0]); left > 0; ) {
            defined.clear();
            names = 0;
            ObjectNode holder = json.objectNode().set("type", chance(85) ? record(0, "") : type(0, ""));
            String before = holder.get("type").toString();
            for (int edits = 1 + random.nextInt(2); edits > 0; edits--) edit(holder);
            String after = holder.get("type").toString();
            Schema older = parse(before), newer = parse(after);
            if (older == null || before.equals(after) || before.length() > 600) continue;
            if (newer == null) {
                System.out.println("invalid\t" + after);
                continue;
            }
            System.out.println(String.join("\t", verdict(newer, older), verdict(older, newer), "" + newer.toString().hashCode(), before, after));
            left--;
        }
    }

    static Schema parse(String text) {
        try {
            return new Schema.Parser().parse(text);
        } catch (RuntimeException invalid) {
            return null;
        }
    }

    static String verdict(Schema reader, Schema writer) {
        Set<String> kinds = new TreeSet<>();
        try {
            SchemaCompatibility.checkReaderWriterCompatibility(reader, writer).getResult().getIncompatibilities().forEach(each -> kinds.add(each.getType().name()));
        } catch (RuntimeException error) {
            if (!error.getMessage().contains("matches multiple fields")) throw error;
            return "AMBIGUOUS_FIELD";
        }
        return kinds.isEmpty() ? "ok" : String.join(",", kinds);
    }

    static boolean chance(int percent) {
        return random.nextInt(100) < percent;
    }

    static String pick(String... choices) {
        return choices[random.nextInt(choices.length)];
    }

    static JsonNode primitive() {
        return json.textNode(pick("null", "boolean", "int", "int", "long", "long", "float", "double", "bytes", "string"));
    }

    static JsonNode type(int depth, String namespace) {
        return switch (depth > 2 ? 0 : random.nextInt(13)) {
            case 1 -> record(depth, namespace);
            case 2, 3 -> named("enum", namespace).set("symbols", json.arrayNode().add("A").add("B"));
            case 4 -> chance(70) ? named("fixed", namespace).put("size", 2) : decimal(named("fixed", namespace).put("size", 2));
            case 5 -> json.objectNode().put("type", "array").set("items", type(depth + 1, namespace));
            case 6 -> json.objectNode().put("type", "map").set("values", type(depth + 1, namespace));
            case 7, 8 -> json.arrayNode().add(chance(50) ? json.textNode("null") : type(depth + 1, namespace)).add(type(depth + 1, namespace));
            case 9 -> defined.isEmpty() ? primitive() : json.textNode(pick(defined.toArray(String[]::new)));
            case 10 -> chance(50) ? decimal(json.objectNode().put("type", "bytes")) : json.objectNode().put("logicalType", pick("date", "timestamp-millis", "uuid")).set("type", primitive());
            default -> chance(90) ? primitive() : json.objectNode().set("type", primitive());
        };
    }

    static ObjectNode decimal(ObjectNode of) {
        return of.put("scale", random.nextInt(3)).put("logicalType", "decimal").put("precision", 1 + random.nextInt(5));
    }

    static ObjectNode named(String kind, String outer) {
        String name = "T" + names++, namespace = chance(25) ? pick("a", "a.b", "") : outer;
        ObjectNode node = json.objectNode().put("name", name).put("type", kind);
        if (!namespace.equals(outer)) node.put("namespace", namespace);
        defined.add(namespace.isEmpty() ? name : namespace + "." + name);
        return node;
    }

    static JsonNode record(int depth, String outer) {
        ObjectNode record = named("record", outer);
        ArrayNode fields = record.putArray("fields");
        for (int count = 1 + random.nextInt(3); count > 0; count--) fields.add(field(depth + 1, record.path("namespace").asText(outer)));
        return record;
    }

    static JsonNode field(int depth, String namespace) {
        ObjectNode field = json.objectNode().put("name", "f" + names++).set("type", type(depth, namespace));
        return chance(30) ? field.set("default", value(field.get("type"))) : field;
    }

    static JsonNode value(JsonNode type) {
        if (type.isArray()) return value(type.path(random.nextInt(2)));
        return switch (type.path("type").asText(type.asText())) {
            case "null" -> json.nullNode();
            case "boolean" -> json.booleanNode(true);
            case "int", "long" -> json.numberNode(7);
            case "float", "double" -> json.numberNode(new java.math.BigDecimal(pick("1.50", "1e10", "0.0001", "2")));
            case "string", "bytes", "fixed", "enum" -> json.textNode("A");
            case "array" -> json.arrayNode();
            default -> json.objectNode();
        };
    }

    static void edit(ObjectNode holder) {
        List<Runnable> edits = new ArrayList<>();
        slot(holder, "type", edits);
        edits.get(random.nextInt(edits.size())).run();
    }

    /** Collects the possible edits of the type at parent[key]. */
    static void slot(ObjectNode parent, String key, List<Runnable> edits) {
        JsonNode type = parent.get(key);
        if (type.isTextual()) edits.add(() -> parent.set(key, primitive()));
        edits.add(() -> parent.set(key, chance(30) ? type(2, "") : type.isArray() && type.has(0) ? type.get(0) : json.arrayNode().add(type).add(primitive())));
        inside(type, edits);
    }

    static void inside(JsonNode type, List<Runnable> edits) {
        if (type instanceof ArrayNode union) {
            list(union, () -> union.add(type(2, "")), edits);
            union.forEach(branch -> inside(branch, edits));
        }
        if (!(type instanceof ObjectNode node)) return;
        for (String key : List.of("items", "values")) if (node.has(key)) slot(node, key, edits);
        if (node.has("name")) edits.add(() -> rename(node));
        if (node.has("size")) edits.add(() -> node.put("size", 3));
        if (node.has("precision")) edits.add(() -> decimal(node));
        if (node.has("logicalType")) edits.add(() -> node.remove("logicalType"));
        if (node.get("symbols") instanceof ArrayNode symbols) {
            list(symbols, () -> symbols.add("C"), edits);
            edits.add(() -> node.put("default", "A").putArray("symbols").add("A"));
        }
        if (node.get("fields") instanceof ArrayNode fields) {
            list(fields, () -> fields.insert(0, field(2, "")), edits);
            for (JsonNode field : fields) {
                edits.add(() -> rename((ObjectNode) field));
                slot((ObjectNode) field, "type", edits);
            }
        }
    }

    static void list(ArrayNode list, Runnable add, List<Runnable> edits) {
        edits.add(add);
        if (!list.isEmpty()) edits.add(() -> list.remove(random.nextInt(list.size())));
    }

    static void rename(ObjectNode node) {
        String name = node.get("name").asText();
        switch (random.nextInt(6)) {
            case 0 -> node.put("namespace", "c");
            case 1 -> node.put("z", 1).put("doc", "a\n\"b\"\u001f").put("order", pick("ascending", "ignore")).put("a", true);
            case 2 -> node.put("name", name + "x");
            case 3 -> node.putArray("aliases").add(pick("f1", "f2", "a.T1", ".T2"));
            default -> node.put("name", name + "x").putArray("aliases").add(name);
        }
    }
}
