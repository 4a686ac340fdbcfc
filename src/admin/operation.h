// The table of admin operations. HTTP, gRPC and the command line are all derived from its rows.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include <boost/json/object.hpp>

#include "async/task.h"
#include "base/status.h"
#include "http/message.h"

namespace kvstore::admin {

class Call;

// A field of a request. The dispatcher checks it before the handler runs.
struct Field {
    enum class Type : std::uint8_t {
        kText,      // a string; in a body it must not be empty
        kBytes,     // as kText, or base64 in the member NAME_base64
        kBool,      // true or false
        kNumber,    // an integer from `min` to `max`
        kDuration,  // a string such as "10s", from `min` to `max` milliseconds
        kKeys,      // an array of strings, or of objects with `key` or `key_base64`
        kJson,      // any JSON value; the handler checks it
    };
    // Where HTTP carries it. A path field is always required, and the route names it as {NAME}.
    enum class Place : std::uint8_t { kBody, kQuery, kPath };

    // How the command line gets a text field.
    enum class Source : std::uint8_t {
        kFlag,
        kFile,        // the flag names a file
        kSecretFile,  // the flag --NAME-file names a file, whose first line it is
    };

    std::string_view name;
    Type type;
    std::string_view help;  // a phrase in lower case, as for a flag
    Place place = Place::kBody;
    bool is_required = false;
    bool is_nullable = false;  // null means absent
    std::uint64_t min = 0;
    std::uint64_t max = UINT64_MAX;
    Source source = Source::kFlag;
};

// What the caller needs in a secured cluster. kLogin: any authenticated client may call.
enum class Permission : std::uint8_t { kLogin, kObserve, kOperate, kSecure, kBackup, kAudit };

// How HTTP serves an operation. Most new operations need only the defaults.
struct HttpOptions {
    enum class Context : std::uint8_t {
        kNone,
        kTimeout,  // accepts the headers Kvstore-Timeout and Kvstore-Session
        kData,     // also accepts the request ID and consistency level of a write
    };

    // On success. A change whose response has "done": false gets 202 instead.
    unsigned status = 200;
    Context context = Context::kNone;
    // Other routes do not refuse the names of its fields, which released programs may send.
    bool has_own_names = false;
    // Released routes need the remaining options (docs/adr/0035-names-in-http-requests.md).
    bool ignores_unknown = false;          // an unknown name causes a warning, not an error
    std::string_view ignored_parameter{};  // also causes a warning, though other routes know it
    bool accepts_bad_escape = false;       // a malformed path field is passed on undecoded
};

// Requires: `route` begins with GET, PUT, POST, DELETE or PATCH.
[[nodiscard]] http::Method method_of(std::string_view route);

using Reply = async::Task<Result<boost::json::object>>;

struct Operation {
    std::string_view name;  // its operationId in api/openapi.yaml, and its name in gRPC
    Permission permission;
    // Runs on the main core. `call` outlives the task.
    Reply (*handler)(Call* call);
    std::string_view route;  // "POST /v1/rings/{name}/repair"; at most two path fields
    // "node drain". A hand-written command with these words replaces the generated one.
    // Empty: the command line does not offer it.
    std::string_view command{};
    std::string_view help;       // for `kvstore --help`: capitalized, at most 60 characters
    std::string_view example{};  // a command line for the help; empty: one is generated
    std::vector<Field> fields{};
    // False: the dispatcher checks `permission`, and audits the call under its route.
    // True: the audit record needs details of the request, so the handler passes them to
    // Call::authorize() before it acts, or calls a service that does.
    bool audits_details = false;
    HttpOptions http{};

    [[nodiscard]] http::Method method() const { return method_of(route); }
    [[nodiscard]] std::string_view path() const { return route.substr(route.find(' ') + 1); }
    [[nodiscard]] bool has_body_fields() const;
    // Whether a request without a body is refused, since it could clear what it was meant to set.
    // Over HTTP an explicit `{}` is a body. Where all fields share one object, the body is the
    // fields outside the path.
    [[nodiscard]] bool needs_body() const;
};

// All operations. Names and routes are unique. Any thread may call it.
[[nodiscard]] const std::vector<Operation>& operations();

// Returns: null if no operation has this name.
[[nodiscard]] const Operation* find_operation(std::string_view name);

// "text", "duration", ... and "observe", "operate", ...
[[nodiscard]] std::string_view type_name(Field::Type type);
[[nodiscard]] std::string_view permission_name(Permission permission);

}  // namespace kvstore::admin
