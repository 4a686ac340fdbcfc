#include "config/config.h"

#include <map>
#include <set>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "config/output.h"
#include "config/setting.h"
#include "config/sources.h"

namespace kvstore::config {
namespace {

using ::testing::AllOf;
using ::testing::Contains;
using ::testing::HasSubstr;
using ::testing::Key;
using ::testing::Not;
using ::testing::Pair;

// A value other than the default for every setting of release 0.2.0, and how it is shown. A newer
// setting needs no sample: the tests that loop over settings() cover it.
struct Sample {
    std::string_view name;
    std::string_view text;
    std::string_view shown;
};
constexpr Sample kSamples[] = {
    {"id", "node-2.b_C", "node-2.b_C"},
    {"data_dir", "/srv/kv", "/srv/kv"},
    {"http.addr", "127.0.0.1:1", "127.0.0.1:1"},
    {"http.allowed_hosts", "kv.example.com,null", "kv.example.com,null"},
    {"grpc.addr", "localhost:2", "localhost:2"},
    {"resp.addr", "[::1]:3", "[::1]:3"},
    {"resp.notify_keyspace_events", "KEA", "AKE"},
    {"resp.config_scope", "cluster", "cluster"},
    {"peer.addr", "127.0.0.2:4", "127.0.0.2:4"},
    {"advertise", "db1.example.org:5", "db1.example.org:5"},
    {"advertise_http", "db1.example.org:6", "db1.example.org:6"},
    {"advertise_grpc", "db1.example.org:7", "db1.example.org:7"},
    {"advertise_resp", "[2001:db8::1]:8", "[2001:db8::1]:8"},
    {"join", "a:1,b:2", "a:1,b:2"},
    {"peers", "n1@a:1", "n1@a:1"},
    {"initial_cluster", "n1=a:1", "n1=a:1"},
    {"learner", "yes", "true"},
    {"rejoin", "on", "true"},
    {"slots", "1", "true"},
    {"shutdown_delay", "90s", "1m30s"},
    {"security.bootstrap", "public", "public"},
    {"cluster.replace_after", "90s", "1m30s"},
    {"cluster.state_rate", "64MiB", "67108864"},
    {"quorum.repair_rate", "64MiB", "67108864"},
    {"quorum.hints_max", "1000", "1000"},
    {"quorum.stale_after", "2h", "2h"},
    {"backup.interval", "2s", "2s"},
    {"backup.hold_max", "1MiB", "1048576"},
    {"backup.rate", "2MiB", "2097152"},
    {"backup.s3.endpoint", "https://s3.example.org:9000", "https://s3.example.org:9000"},
    {"backup.s3.region", "eu-central-1", "eu-central-1"},
    {"backup.s3.credentials_file", "/run/aws", "/run/aws"},
    {"backup.s3.profile", "vault", "vault"},
    {"backup.s3.ca_file", "/run/ca.pem", "/run/ca.pem"},
    {"backup.s3.addressing", "virtual", "virtual"},
    {"backup.s3.timeout", "3s", "3s"},
    {"backup.s3.sse", "aws:kms", "aws:kms"},
    {"backup.s3.sse_kms_key", "alias/bucket", "alias/bucket"},
    {"backup.vault.addr", "http://127.0.0.1:8200", "http://127.0.0.1:8200"},
    {"backup.vault.token_file", "/run/token", "/run/token"},
    {"backup.pkcs11.module", "/lib/token.so", "/lib/token.so"},
    {"backup.pkcs11.pin_file", "/run/pin", "/run/pin"},
    {"default_replication", "quorum", "quorum"},
    {"replication_factor", "5", "5"},
    {"snapshot_interval", "90", "1m30s"},
    {"history_bytes_max", "2GiB", "2147483648"},
    {"durability", "interval", "interval"},
    {"default_engine", "memory", "memory"},
    {"default_history", "1h30m", "1h30m"},
    {"zone", "rack-2", "rack-2"},
    {"cores", "3", "3"},
    {"connection_placement", "spread", "spread"},
    {"insecure", "True", "true"},
    {"limits.key_bytes_max", "1KiB", "1024"},
    {"limits.value_bytes_max", "1MiB", "1048576"},
    {"limits.batch_items_max", "7", "7"},
    {"query.rows_max", "9", "9"},
    {"query.timeout", "2s", "2s"},
    {"query.concurrency", "3", "3"},
    {"limits.scan_rows_max", "8", "8"},
    {"limits.memory_bytes_max", "9GiB", "9663676416"},
    {"limits.client_bytes_max", "32MiB", "33554432"},
    {"limits.command_bytes_max", "48MiB", "50331648"},
    {"limits.connections_max", "10", "10"},
    {"limits.request_timeout", "5s", "5s"},
    {"limits.proposal_bytes_max", "2MiB", "2097152"},
    {"lsm.memory_bytes", "5MiB", "5242880"},
    {"lsm.cache_bytes", "3MiB", "3145728"},
    {"lsm.write_buffer_bytes", "4MiB", "4194304"},
    {"lsm.compression", "zstd", "zstd"},
    {"tuning", "auto", "auto"},
    {"wal.segment_bytes", "1MiB", "1048576"},
    {"encryption.key", "file:new", "file:new"},
    {"encryption.previous_key", "file:old", "file:old"},
    {"tls.cert", "n1.crt", "n1.crt"},
    {"tls.key", "n1.key", "n1.key"},
    {"tls.ca", "ca.crt", "ca.crt"},
    {"tls.client_ca", "users.crt", "users.crt"},
    {"tls.peers", "required", "required"},
    {"tls.min_version", "1.2", "1.2"},
    {"tls.fips", "required", "required"},
    {"join_token", "kvjoin-secret", "(hidden)"},
    {"security.policy_max_age", "5s", "5s"},
    {"resp.password_file", "secret.txt", "secret.txt"},
    {"security.plain_clients", "allow", "allow"},
    {"security.mesh_identity", "true", "true"},
    {"trusted_proxies", "10.0.0.0/8,::1", "10.0.0.0/8,::1"},
    {"proxy_protocol", "true", "true"},
    {"security.jwt.issuer", "https://id.example", "https://id.example"},
    {"security.jwt.audience", "shop", "shop"},
    {"security.jwt.jwks", "https://id.example/keys", "https://id.example/keys"},
    {"security.jwt.algorithms", "ES384, PS256", "ES384,PS256"},
    {"security.jwt.role_claim", "realm.roles", "realm.roles"},
    {"audit.on_failure", "refuse", "refuse"},
    {"audit.keys", "plain", "plain"},
    {"audit.bytes_max", "32MiB", "33554432"},
    {"io_uring", "off", "false"},
    {"log.level", "error", "error"},
    {"log.format", "json", "json"},
    {"trace.endpoint", "http://127.0.0.1:4318", "http://127.0.0.1:4318"},
    {"trace.headers", "a=b", "(hidden)"},
    {"trace.service_name", "shop", "shop"},
    {"trace.sample_ratio", "0.5", "0.5"},
    {"log.performance_interval", "0", "0s"},
};

// The environment of a test, since lookups are plain functions.
std::map<std::string, std::string>& variables() {
    static std::map<std::string, std::string> values;
    return values;
}
const char* lookup(const char* name) {
    const auto found = variables().find(name);
    return found == variables().end() ? nullptr : found->second.c_str();
}

class Configuration : public ::testing::Test {
protected:
    ~Configuration() override { variables().clear(); }

    Status yaml(std::string_view content) { return apply_yaml(config_, content, "kv.yaml"); }
    // What applying `content` is refused with.
    std::string refusal(std::string_view content) {
        const Status status = yaml(content);
        EXPECT_EQ(status.code(), Code::kInvalidArgument) << content;
        return std::string(status.message());
    }
    Status set(std::string_view name, std::string_view text) {
        return find_setting(name)->set(config_, text);
    }
    Status load_with(const std::vector<std::string>& arguments) {
        KVSTORE_TRY(const CommandLine command_line, parse_command_line(arguments));
        const auto no_file = [](const std::string& /*path*/) -> Result<std::string> {
            return Status(Code::kNotFound, "no file");
        };
        return load(config_,
                    command_line,
                    {.find_variable = lookup, .environment = {}, .read_file = no_file});
    }
    [[nodiscard]] std::string shown(std::string_view name) const {
        return find_setting(name)->show(config_);
    }

    Config config_;
};

// ---- the table ----

TEST_F(Configuration, HasEveryReleasedSetting) {
    for (const Sample& sample : kSamples) {
        EXPECT_NE(find_setting(sample.name), nullptr) << sample.name;
    }
}

TEST_F(Configuration, AcceptsAnEvenReplicationFactorOnlyWithAQuorumDefault) {
    for (std::uint32_t factor = 1; factor <= 7; ++factor) {
        const std::string flag = "--replication-factor=" + std::to_string(factor);
        config_ = Config();

        EXPECT_EQ(load_with({flag}).ok(), factor % 2 == 1) << flag;
        EXPECT_TRUE(load_with({flag, "--default-replication=quorum"}).ok()) << flag;
        EXPECT_EQ(config_.kv.defaults.replication_factor, factor);
    }
}

TEST_F(Configuration, NamesAndDescribesEverySetting) {
    for (const Setting& setting : settings()) {
        EXPECT_THAT(std::string(setting.name), ::testing::MatchesRegex("[a-z][a-z0-9_.]*"));
        // A bar would end the cell on the reference page.
        EXPECT_THAT(std::string(setting.description), ::testing::MatchesRegex("[A-Z][^|]*[.]"))
            << setting.name << ": describe it in full sentences";
        EXPECT_TRUE(!setting.is_switch() || setting.show(Config()) == "false")
            << setting.name << ": a setting that is on by default needs the type boolean()";
    }
}

TEST_F(Configuration, BindsEachSettingToAFieldOfItsOwn) {
    const Config defaults;
    for (const Sample& sample : kSamples) {
        config_ = defaults;
        ASSERT_TRUE(set(sample.name, sample.text).ok()) << sample.name;
        for (const Setting& other : settings()) {
            EXPECT_EQ(other.show(config_) != other.show(defaults), other.name == sample.name)
                << sample.name << " and " << other.name;
        }
    }
}

TEST_F(Configuration, TakesSizesWithAFraction) {
    for (const auto& [text, bytes] : {std::pair("1.5Gi", "1610612736"),
                                      std::pair("0.05 kB", "50"),
                                      std::pair("1.0001k", "1024"),
                                      std::pair("1.000000Ti", "1099511627776")}) {
        ASSERT_TRUE(set("limits.memory_bytes_max", text).ok()) << text;
        EXPECT_EQ(shown("limits.memory_bytes_max"), bytes);
    }
    for (const char* text :
         {"1.5", "1.5B", "1.Gi", ".5Gi", "1,5Gi", "1.5.5Gi", "-1.5Gi", "1.5Ti", "16777216.5Ti"}) {
        EXPECT_FALSE(set("limits.memory_bytes_max", text).ok()) << text;
    }
}

TEST_F(Configuration, TakesFalseForTheChoiceOff) {
    ASSERT_TRUE(set("default_split", "auto").ok());
    ASSERT_TRUE(set("default_split", "false").ok());
    EXPECT_EQ(shown("default_split"), "off");
    EXPECT_FALSE(set("log.format", "false").ok());
}

TEST_F(Configuration, ShowsWhatWasSetAndTakesWhatItShows) {
    for (const Sample& sample : kSamples) {
        EXPECT_NE(shown(sample.name), sample.shown) << sample.name << ": the sample is the default";
        ASSERT_TRUE(set(sample.name, sample.text).ok()) << sample.name;
        EXPECT_EQ(shown(sample.name), sample.shown) << sample.name;
        const std::string value = find_setting(sample.name)->binding->format(config_);
        EXPECT_TRUE(set(sample.name, value).ok()) << sample.name;
        EXPECT_EQ(shown(sample.name), sample.shown) << sample.name;
    }
}

TEST_F(Configuration, TakesItsOwnDefaults) {
    const Config defaults;
    for (const Setting& setting : settings()) {
        const std::string value = setting.show(defaults);
        if (!value.empty()) {
            EXPECT_TRUE(setting.set(config_, value).ok()) << setting.name << " " << value;
            EXPECT_EQ(setting.show(config_), value) << setting.name;
        }
    }
}

TEST_F(Configuration, DerivesFlagAndVariableFromTheName) {
    const Setting& setting = *find_setting("limits.key_bytes_max");
    EXPECT_EQ(setting.flag(), "--limits-key-bytes-max");
    EXPECT_EQ(setting.environment_variable(), "KVSTORE_LIMITS_KEY_BYTES_MAX");
    std::set<std::string> flags;
    for (const Setting& each : settings()) {
        EXPECT_TRUE(flags.insert(each.flag()).second) << each.flag() << " means two settings";
    }
}

TEST_F(Configuration, RefusesValuesThatMakeNoSenseAndKeepsTheOldOne) {
    constexpr std::pair<std::string_view, std::string_view> kBad[] = {
        {"id", ""},
        {"id", "a b"},
        {"id", "a/b"},
        {"data_dir", ""},
        {"http.addr", "nonsense"},
        {"http.addr", "127.0.0.1:65536"},
        {"http.allowed_hosts", "kv.example.com/v1"},
        {"zone", "Z\xfcrich"},
        {"advertise", "Z\xfcrich:7070"},
        {"join", "Z\xfcrich:7070"},
        {"initial_cluster", "Z\xfcrich=a:7070"},
        {"cluster.replace_after", "0"},
        {"cluster.replace_after", "87601h"},
        {"default_replication", "raft"},
        {"replication_factor", "0"},
        {"replication_factor", "8"},
        {"replication_factor", "9"},
        {"snapshot_interval", "soon"},
        {"snapshot_interval", "-1"},
        {"durability", "Always"},
        {"default_engine", "btree"},
        {"default_history", "10"},
        {"insecure", "maybe"},
        {"shutdown_delay", "11m"},
        {"security.bootstrap", "true"},
        {"limits.key_bytes_max", "0"},
        {"limits.key_bytes_max", "255"},
        {"limits.value_bytes_max", "1023"},
        {"history_bytes_max", "1"},
        {"limits.key_bytes_max", "1MiB"},
        {"limits.value_bytes_max", "25MiB"},
        {"limits.batch_items_max", "0"},
        {"limits.batch_items_max", "1.5"},
        {"limits.connections_max", "-1"},
        {"limits.request_timeout", "0"},
        {"limits.request_timeout", "999ms"},
        {"limits.request_timeout", "25h"},
        {"limits.client_bytes_max", "512"},
        {"limits.proposal_bytes_max", "1KiB"},
        {"lsm.compression", "gzip"},
        {"wal.segment_bytes", "1KiB"},
        {"log.level", "loud"},
        {"log.format", "xml"},
        {"trace.sample_ratio", "1.5"},
        {"io_uring", ""},
    };
    for (const auto& [name, text] : kBad) {
        const std::string before = shown(name);
        const Status status = set(name, text);
        EXPECT_EQ(status.code(), Code::kInvalidArgument) << name << " " << text;
        EXPECT_EQ(shown(name), before) << name << " " << text;
    }
}

// A node id longer than this does not fit the file that marks a data directory's owner.
TEST_F(Configuration, TakesIdsOf64Characters) {
    EXPECT_TRUE(set("id", std::string(64, 'a')).ok());
    EXPECT_FALSE(set("id", std::string(65, 'a')).ok());
}

// ---- the file ----

TEST_F(Configuration, TakesEverySettingFromAFileNestedOrDotted) {
    std::string dotted;
    for (const Sample& sample : kSamples) {
        dotted += std::string(sample.name) + ": \"" + std::string(sample.text) + "\"\n";
    }
    ASSERT_TRUE(yaml(dotted).ok()) << yaml(dotted).to_string();
    for (const Sample& sample : kSamples) {
        EXPECT_EQ(shown(sample.name), sample.shown);
    }
    config_ = Config();
    ASSERT_TRUE(yaml("http:\n  addr: 127.0.0.1:1\nlimits:\n  key_bytes_max: 1KiB\n").ok());
    EXPECT_EQ(config_.http_addr.port, 1);
    EXPECT_EQ(config_.kv.limits.key_bytes_max, 1024);
}

TEST_F(Configuration, TakesAFileAsEditorsSaveIt) {
    for (const char* content : {"\xef\xbb\xbfid: a\r\njoin: b\r\n", "id: a\rjoin: b\r"}) {
        config_ = Config();
        ASSERT_TRUE(yaml(content).ok()) << content;
        EXPECT_EQ(config_.id + config_.join, "ab");
    }
}

TEST_F(Configuration, TakesAFileThatSetsNothing) {
    for (const char* content : {"", "\n", "# only words\n", "---\n", "{}", "~"}) {
        EXPECT_TRUE(yaml(content).ok()) << content;
    }
}

TEST_F(Configuration, TakesASectionWhoseSettingsAreAllCommentedOut) {
    EXPECT_TRUE(yaml("limits:\n  # key_bytes_max: 1KiB\nid: a\n").ok());
    EXPECT_EQ(config_.id, "a");
    EXPECT_THAT(refusal("limit:\n  # key_bytes_max: 1KiB\n"), HasSubstr("unknown setting 'limit'"));
    EXPECT_THAT(refusal("id:\n"), HasSubstr("id expects one value"));
}

TEST_F(Configuration, NamesFileLineAndColumnOfWhatItRefuses) {
    constexpr std::pair<std::string_view, std::string_view> kBad[] = {
        {"id: a\nhttp:\n  adr: x\n",
         "kv.yaml:3:3: unknown setting 'http.adr'; did you mean 'http.addr'?"},
        {"id: a\n\ndurability: maybe\n",
         "kv.yaml:3:1: durability: invalid value 'maybe'; expected always, interval or memory"},
        {"id: [a, b]\n", "kv.yaml:1:1: id expects one value"},
        {"- id\n", "kv.yaml:1:1: write settings as 'name: value'"},
        {"just words\n", "kv.yaml:1:1: write settings as"},
        {"[a]: b\n", "kv.yaml:1:1: a key must be plain text"},
        {"id: [a\n", "kv.yaml:2:1: "},
        {"id: a\n\tjoin: b\n", "kv.yaml:2:1: "},
        {"id: *nobody\n", "kv.yaml:1:"},
        {"id: a\nhttp:\n\taddr: a:1\n", "there is a tab in line 3"},
        {"id:\xc2\xa0node\njoin: b\n", "there is a no-break space in line 1"},
        {"a: {b: {c: {d: {e: {f: g}}}}}\n", "nested too deeply"},
    };
    for (const auto& [content, expected] : kBad) {
        EXPECT_THAT(refusal(content), HasSubstr(std::string(expected))) << content;
    }
}

// As an editor saves it that knows no UTF-8. Other nodes would be told the name, and answers that
// carry it would be no JSON.
TEST_F(Configuration, RefusesTextInAnotherCoding) {
    EXPECT_THAT(refusal("id: a\nzone: \"Z\xfcrich\"\n"),
                AllOf(HasSubstr("kv.yaml:2:"), HasSubstr("UTF-8")));
    EXPECT_THAT(refusal("id: Z\xfcrich\n"), HasSubstr("kv.yaml:1:"));
    EXPECT_THAT(refusal("peer.addr: \"Z\xfcrich:7070\"\n"), HasSubstr("kv.yaml:1:"));
    EXPECT_TRUE(yaml("zone: \"Z\xc3\xbcrich\"\n").ok());
    EXPECT_EQ(config_.zone, "Z\xc3\xbcrich");
}

TEST_F(Configuration, SuggestsNothingWhereNothingIsNear) {
    EXPECT_EQ(refusal("wholly_different: 1\n"), "kv.yaml:1:1: unknown setting 'wholly_different'");
}

// The last one won, and nobody was told.
TEST_F(Configuration, RefusesASettingThatStandsTwice) {
    EXPECT_EQ(refusal("id: a\njoin: x\nid: b\n"), "kv.yaml:3:1: id is set twice");
    EXPECT_EQ(refusal("http.addr: 127.0.0.1:1\nhttp:\n  addr: 127.0.0.1:2\n"),
              "kv.yaml:3:3: http.addr is set twice");
}

TEST_F(Configuration, RefusesASecondDocument) {
    EXPECT_THAT(refusal("id: a\n---\nid: b\n"), HasSubstr("a second YAML document"));
}

TEST_F(Configuration, RefusesWhatCouldExhaustIt) {
    EXPECT_THAT(refusal(std::string((1U << 20U) + 1, '#')), HasSubstr("larger than 1 MiB"));
    EXPECT_FALSE(yaml(std::string(100'000, '[')).ok());
    EXPECT_FALSE(yaml(std::string(100'000, '{')).ok());
    std::string bomb = "a: &a [x,x,x,x,x,x,x,x,x]\n";
    for (char c = 'b'; c < 'm'; ++c) {
        const std::string last(1, static_cast<char>(c - 1));
        bomb += std::string(1, c) + ": &" + c;
        for (const char* const before : {" [*", ",*", ",*", ",*", ",*"}) {
            bomb.append(before).append(last);
        }
        bomb += "]\n";
    }
    EXPECT_FALSE(yaml(bomb).ok());
}

// ---- the environment ----

TEST_F(Configuration, TakesEverySettingFromTheEnvironment) {
    for (const Sample& sample : kSamples) {
        variables()[find_setting(sample.name)->environment_variable()] = sample.text;
    }
    ASSERT_TRUE(apply_environment(config_, lookup).ok());
    for (const Sample& sample : kSamples) {
        EXPECT_EQ(shown(sample.name), sample.shown);
    }
}

TEST_F(Configuration, NamesTheVariableThatItRefuses) {
    variables()["KVSTORE_DURABILITY"] = "maybe";
    const Status status = apply_environment(config_, lookup);
    EXPECT_EQ(status.code(), Code::kInvalidArgument);
    EXPECT_THAT(std::string(status.message()),
                ::testing::StartsWith("KVSTORE_DURABILITY: invalid value 'maybe'"));
}

TEST_F(Configuration, TakesTheGrpcAddressFromADotenvFile) {
    const auto taken = [this](std::string_view content) {
        config_ = Config();
        EXPECT_TRUE(apply_dotenv(config_, content, ".env").ok()) << content;
        return config_.grpc_addr.to_string();
    };
    EXPECT_EQ(taken("NODE_ADDRESS=:8001"), ":8001");
    EXPECT_EQ(taken("A=b\n# NODE_ADDRESS=:1\nNODE_ADDRESS=\"10.0.0.1:8001\"\r\nNODE=c\n"),
              "10.0.0.1:8001");
    EXPECT_EQ(taken("NODE_ADDRESS=:1\nNODE_ADDRESS=:2\n"), ":2");
    for (const char* other : {"NODE_ADDRESSES=:1\n",
                              "MY_NODE_ADDRESS=:1",
                              "exportNODE_ADDRESS=:1",
                              "NODE_ADDRESS",
                              ""}) {
        EXPECT_EQ(taken(other), Config().grpc_addr.to_string()) << other;
    }
}

TEST_F(Configuration, TakesADotenvFileInEveryUsualSpelling) {
    using std::literals::string_literals::operator""s;
    std::string utf16 = "\xff\xfe";
    for (const char c : "NODE_ADDRESS=a:1\r\n"s) {
        utf16 += c;
        utf16 += '\0';
    }
    for (const std::string& content : {"\xef\xbb\xbfNODE_ADDRESS=a:1\n"s,
                                       utf16,
                                       "NODE_ADDRESS = a:1"s,
                                       "  NODE_ADDRESS=a:1  \r\n"s,
                                       "\texport NODE_ADDRESS=a:1"s,
                                       "NODE_ADDRESS='a:1'"s,
                                       "NODE_ADDRESS=\"a:1\"  # the first node"s,
                                       "NODE_ADDRESS=a:1 # the first node"s,
                                       "A=b\rNODE_ADDRESS=a:1\rC=d"s,
                                       "A=b\r\nC=d\rNODE_ADDRESS=a:1\rE=f\n"s,
                                       "NODE_ADDRESS: a:1"s}) {
        config_ = Config();
        ASSERT_TRUE(apply_dotenv(config_, content, ".env").ok()) << content;
        EXPECT_EQ(config_.grpc_addr.to_string(), "a:1") << content;
    }
}

TEST_F(Configuration, TakesANumberOfCoresOrAll) {
    ASSERT_TRUE(apply_yaml(config_, "cores: 8", "f").ok());
    EXPECT_EQ(config_.cores, 8U);
    ASSERT_TRUE(apply_yaml(config_, "cores: all", "f").ok());
    EXPECT_EQ(config_.cores, std::nullopt);
    for (const char* wrong : {"0", "-1", "1.5", "two", "257", ""}) {
        EXPECT_THAT(std::string(find_setting("cores")->set(config_, wrong).message()),
                    ::testing::HasSubstr("all, or an integer from 1 to 256"));
    }
}

TEST_F(Configuration, NamesTheLineOfADotenvFileThatItRefuses) {
    const Status status = apply_dotenv(config_, "A=b\nNODE_ADDRESS=nonsense\n", ".env");
    EXPECT_EQ(status.code(), Code::kInvalidArgument);
    EXPECT_THAT(std::string(status.message()), ::testing::StartsWith(".env:2: "));
}

// ---- flags ----

TEST_F(Configuration, TakesEveryFlagWithOneDashOrTwoAndWithBlankOrEquals) {
    for (const Sample& sample : kSamples) {
        const Setting& setting = *find_setting(sample.name);
        const std::string value(sample.text);
        for (const std::string& flag : {setting.flag(), setting.flag().substr(1)}) {
            using Words = std::vector<std::string>;
            const Words apart = setting.is_switch() ? Words{flag} : Words{flag, value};
            for (const Words& arguments : {Words{(flag + "=").append(value)}, apart}) {
                config_ = Config();
                ASSERT_TRUE(load_with(arguments).ok()) << arguments.front();
                EXPECT_EQ(shown(sample.name), sample.shown) << arguments.front();
            }
        }
    }
}

// ---- generated text ----

TEST_F(Configuration, PrintsYamlThatLoadsToTheSameValuesExceptForSecrets) {
    for (const Sample& sample : kSamples) {
        variables()[find_setting(sample.name)->environment_variable()] = sample.text;
    }
    ASSERT_TRUE(load_with({}).ok());

    Config loaded;
    ASSERT_TRUE(apply_yaml(loaded, *to_yaml(config_), "printed").ok());

    for (const Setting& setting : settings()) {
        EXPECT_EQ(setting.show(loaded), setting.show(setting.is_secret() ? Config() : config_));
        EXPECT_EQ(loaded.given.contains(setting.name),
                  config_.given.contains(setting.name) && !setting.is_secret());
    }
}

TEST_F(Configuration, PrintsNoQueryOfAUrl) {
    ASSERT_TRUE(load_with({"--trace-endpoint", "https://otel/v1?token=hidden"}).ok());

    EXPECT_THAT(*to_yaml(config_), HasSubstr("\n# trace.endpoint: \"https://otel/v1?...\""));
}

TEST_F(Configuration, PrintsAFileNameThatLooksLikeAUrlWithAQuery) {
    ASSERT_TRUE(load_with({"--data-dir", "http?data"}).ok());

    EXPECT_THAT(*to_yaml(config_), HasSubstr("\ndata_dir: \"http?data\""));
}

TEST_F(Configuration, PrintsDefaultsSoThatTheyDoNotCountAsGiven) {
    const std::string printed = *to_yaml(config_);

    EXPECT_THAT(printed, HasSubstr("\n# data_dir: \"./data\"  # default\n"));
    ASSERT_TRUE(yaml(printed).ok());
    EXPECT_TRUE(config_.given.empty());
}

TEST_F(Configuration, PrintsTextThatYamlWouldReadDifferently) {
    for (const char* text : {"null",
                             "~",
                             "a: b # c",
                             " a ",
                             "\"'\\",
                             "a\nid: b\r",
                             "\t\x7f",
                             "Z\xc3\xbcrich",
                             "007",
                             ""}) {
        ASSERT_TRUE(find_setting("zone")->apply(config_, text, "a\nid: b").ok());
        Config loaded;
        ASSERT_TRUE(apply_yaml(loaded, *to_yaml(config_), "printed").ok()) << text;
        EXPECT_EQ(loaded.zone, text);
        EXPECT_EQ(loaded.given.size(), 1U);
    }
    config_.data_dir = "Z\xfcrich";
    EXPECT_THAT(std::string(to_yaml(config_).status().message()), HasSubstr("data_dir"));
}

TEST_F(Configuration, PrintsTheSourceThatWon) {
    variables() = {{"KVSTORE_ZONE", "b"}, {"KVSTORE_ID", "b"}, {"OTEL_SERVICE_NAME", "shop"}};
    ASSERT_TRUE(yaml("zone: a\ncores: 2\n").ok());
    ASSERT_TRUE(load_with({"--id", "c"}).ok());

    EXPECT_THAT(*to_yaml(config_),
                AllOf(HasSubstr("\ncores: 2  # kv.yaml:2:1\n"),
                      HasSubstr("\nzone: \"b\"  # KVSTORE_ZONE\n"),
                      HasSubstr("\nid: \"c\"  # --id\n"),
                      HasSubstr("\ntrace.service_name: \"shop\"  # OTEL_SERVICE_NAME\n")));
}

TEST_F(Configuration, KeepsSecretsOutOfOutputAndErrors) {
    ASSERT_TRUE(load_with({"--join-token", "hush\n", "--trace-headers", "a=hush"}).ok());
    EXPECT_EQ(config_.tls.join_token, "hush");
    EXPECT_EQ(config_.observe.trace_headers, "a=hush");

    std::string output = *to_yaml(config_);
    for (const auto& [name, text] : {std::pair("trace.headers", "hush"),
                                     std::pair("trace.endpoint", "https://user:hush@host"),
                                     std::pair("backup.s3.endpoint", "https://user:hush@host"),
                                     std::pair("tls.key", "-----BEGIN hush")}) {
        const Status refused = set(name, text);
        EXPECT_FALSE(refused.ok()) << name;
        output += refused.message();
    }
    EXPECT_THAT(output, Not(HasSubstr("hush")));
}

TEST_F(Configuration, ListsOnlyPublicSettingsThatCannotChangeForConfigGet) {
    const auto values = list_fixed_values(config_);

    EXPECT_THAT(values, Contains(Pair("durability", "always")));
    for (const char* name : {"join_token", "trace.headers", "tls.key", "log.level"}) {
        EXPECT_THAT(values, Not(Contains(Key(name))));
    }
}

TEST_F(Configuration, DescribesDefaultsAsPeopleWriteThem) {
    EXPECT_EQ(find_setting("wal.segment_bytes")->describe_default(), "64MiB");
    EXPECT_EQ(find_setting("quorum.repair_rate")->describe_default(), "50000000");
    EXPECT_THAT(find_setting("limits.memory_bytes_max")->describe_default(), HasSubstr("3/4"));
}

}  // namespace
}  // namespace kvstore::config
